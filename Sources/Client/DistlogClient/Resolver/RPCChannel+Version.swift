internal import GRPCWire
internal import RPC

extension RPCChannel {
  /// Throws if the server runs a version before 2.0, which would silently ignore parts of this client's requests.
  ///
  /// Such servers tell their version only to callers with the right `cluster.read`. So this calls a method that 2.0 has
  /// added, and that changes nothing. Any answer but UNIMPLEMENTED shows that the server has the method.
  func requireSupportedVersion(of address: ServerAddress, timeout: Duration)
    async throws(DistlogError)
  {
    do {
      _ = try await unary("/log.v1.Logs/ListErasures", [], timeout: timeout)
    } catch {
      let failure: DistlogError = DistlogError(error)
      guard failure.origin == .server else { throw failure }
      guard failure.code == "UNIMPLEMENTED" else { return }
      throw DistlogError(
        .server, reason: .unimplemented,
        "\(address) runs a version before 2.0, which this client does not support",
        hint: "upgrade the servers first, or use a client of their version")
    }
  }
}
