package import GRPCWire

extension AccessGate {
  /// Returns a function that tells why a caller is no longer valid. It is fast while its token has not
  /// expired, and rules, users and keys stay the same. For one thread.
  package func laterRefusal(of caller: Caller) -> () -> Status? {
    let rights = CallerRights(self, rechecking: .success(caller))
    return { rights.refusal(of: nil) }
  }
}
