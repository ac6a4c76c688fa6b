import TLS
import TestSupport
import Testing

@Suite struct DataTests {
  private func established() throws -> SessionPair {
    let pair = try SessionPair(client: Contexts.client(), server: Contexts.server())
    try pair.shakeHands()
    try #require(pair.server.state == .established)
    return pair
  }

  @Test func `data is unchanged after a transfer in many TLS records`() throws {
    let pair = try established()
    let sent = (0..<200_000).map { UInt8(truncatingIfNeeded: $0 &* 31 >> 3) }
    pair.giveServer(try pair.encrypt(sent, pair.client))
    #expect(pair.serverReceived == sent)
    pair.giveClient(try pair.encrypt(sent.reversed(), pair.server))
    #expect(pair.clientReceived == sent.reversed())
  }

  @Test func `a handshake and data may arrive byte by byte`() throws {
    let pair = try SessionPair(client: Contexts.client(), server: Contexts.server())
    pair.pieceBytes = 1
    try pair.shakeHands()
    let sent = Array("one byte at a time".utf8)
    pair.giveServer(try pair.encrypt(sent, pair.client))
    pair.giveClient(try pair.encrypt(sent, pair.server))
    #expect(pair.serverReceived == sent)
    #expect(pair.clientReceived == sent)
  }

  @Test func `data may be split at any byte`() throws {
    let pair = try established()
    let sent = Array("split anywhere".utf8)
    let count = try pair.encrypt(sent, pair.client).count
    // The server did not get this record. Each split has a new pair, because sequence
    // numbers must start again.
    for split in 0...count {
      let pair = try established()
      let bytes = try pair.encrypt(sent, pair.client)
      pair.giveServer(Array(bytes[..<split]))
      pair.giveServer(Array(bytes[split...]))
      #expect(pair.serverReceived == sent, "split at \(split)")
    }
  }

  @Test func `a full TLS record has 22 bytes of overhead`() throws {
    let pair = try established()
    let sent = [UInt8](repeating: 7, count: 4 * TLSSession.maxRecordBytes)
    #expect(try pair.encrypt(sent, pair.client).count == sent.count + 4 * 22)
  }

  @Test func `data that does not fit into the output stays pending, in order`() throws {
    let pair = try established()
    let sent = (0..<50_000).map { UInt8(truncatingIfNeeded: $0) }
    var small = [UInt8](repeating: 0, count: 1000)
    let written = try small.withUnsafeMutableBytes { output in
      try sent.withUnsafeBytes { try pair.client.write($0, into: output) }
    }
    #expect(written == 1000)
    pair.giveServer(small)
    #expect(pair.client.pendingBytes > 49_000)
    let more = try pair.encrypt([1, 2, 3], pair.client)
    #expect(pair.client.pendingBytes == 0)
    pair.giveServer(more)
    #expect(pair.serverReceived == sent + [1, 2, 3])
  }

  @Test func `a session that has closed can still receive data`() throws {
    let pair = try established()
    pair.client.close()
    pair.exchange()
    #expect(pair.server.state == .closedByPeer)
    pair.giveClient(try pair.encrypt([9], pair.server))
    #expect(pair.clientReceived == [9])
  }

  @Test func `a changed byte is detected`() throws {
    let pair = try established()
    var bytes = try pair.encrypt(Array("an important number: 7".utf8), pair.client)
    bytes[bytes.count - 3] ^= 1
    pair.giveServer(bytes)
    #expect(pair.serverReceived.isEmpty)
    #expect(pair.serverError?.description.contains("violated the TLS protocol") == true)
  }
}
