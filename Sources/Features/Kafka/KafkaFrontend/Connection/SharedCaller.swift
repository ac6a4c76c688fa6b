import AccessGate
import GRPCWire
import Synchronization

/// A connection's caller, for the threads that work on its requests. Once one of them finds its credentials invalid, the
/// connection closes: the response would look like missing rights, and clients give up on those.
final class SharedCaller: Sendable {
  let caller: Caller
  private let gate: AccessGate
  private let found: Mutex<Status?> = .init(nil)

  init(_ caller: Caller, _ gate: AccessGate) { (self.caller, self.gate) = (caller, gate) }

  /// Why `recheck` has failed; nil if it never has.
  var refusal: Status? { found.withLock { $0 } }

  /// Returns whether the credentials are still valid.
  func recheck() -> Bool {
    guard let refusal = gate.recheck(caller) else { return true }
    found.withLock { $0 = refusal }
    return false
  }
}
