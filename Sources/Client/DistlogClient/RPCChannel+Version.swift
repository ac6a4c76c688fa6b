internal import GRPCWire
internal import RPC

extension RPCChannel {
  /// Throws if the server runs a version before 1.5, which would silently ignore parts of this client's requests.
  ///
  /// Such servers tell their version only to callers with the right `cluster.read`. So this calls a method that 1.5 has
  /// added, with a request that names no queue. Any answer but UNIMPLEMENTED shows that the server has the method.
  func requireSupportedVersion(of address: ServerAddress, timeout: Duration)
    async throws(DistlogError)
  {
    do {
      _ = try await unary("/log.v1.Queues/ListSchedules", [], timeout: timeout)
    } catch {
      let failure: DistlogError = DistlogError(error)
      guard failure.origin == .server else { throw failure }
      guard failure.code == "UNIMPLEMENTED" else { return }
      throw DistlogError(
        .server, reason: .unimplemented,
        "\(address) runs a version before 1.5, which this client does not support",
        hint: "upgrade the servers first, or use a client of their version")
    }
  }
}
