extension TLSContext {
  /// Connects `client` to this server context, in memory. Throws the error of the side that refuses the other.
  /// - Parameters:
  ///   - host: the name that the client expects in the server's certificate.
  ///   - peer: what errors call the other side.
  package func rehearse(with client: TLSContext, host: String, peer: String) throws(TLSError) {
    var sender = try TLSSession(client, role: .client(serverName: host), peer: peer)
    var receiver = try TLSSession(self, role: .server, peer: peer)
    let buffer = UnsafeMutableRawBufferPointer.allocate(
      byteCount: 2 * TLSSession.maxRecordBytes, alignment: 1)
    defer { buffer.deallocate() }
    let wire = UnsafeMutableRawBufferPointer(rebasing: buffer[..<TLSSession.maxRecordBytes])
    let scratch = UnsafeMutableRawBufferPointer(rebasing: buffer[TLSSession.maxRecordBytes...])
    try sender.start()
    while sender.pendingBytes > 0 {
      let count = sender.takePending(into: wire)
      try receiver.receive(UnsafeRawBufferPointer(rebasing: wire[..<count]), scratch: scratch) {
        _ in
      }
      if sender.pendingBytes == 0 { swap(&sender, &receiver) }
    }
  }
}
