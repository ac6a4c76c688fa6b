package import GRPCWire

extension AccessGate {
  /// Returns a function that tells why a caller's access token is no longer valid. It is fast while the token has not
  /// expired, and rules and keys stay the same. For one thread.
  package func laterRefusal(of caller: Caller) -> () -> Status? {
    let rights = CallerRights(self) { recheck(caller).map { .failure($0) } ?? .success(caller) }
    return { rights.refusal(of: nil) }
  }
}
