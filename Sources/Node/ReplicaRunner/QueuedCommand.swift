import ReplicaAccess
import Replication

/// A command, such as a membership change, that waits for its turn. Confined to the runner's event loop.
final class QueuedCommand: @unchecked Sendable {
  let rights: CallRights?
  /// Starts the command with this id. `PendingRequests` holds the caller that gets its outcome.
  let begin: (UInt64) -> Void
  /// The caller that waits for the outcome; nil once the command has started or was refused.
  var caller: PendingRequests.CommandCaller?
  var isCancelled = false

  init(_ rights: CallRights?, begin: @escaping (UInt64) -> Void) {
    self.rights = rights
    self.begin = begin
  }

  /// Returns the outcome to the caller. Does nothing if the command has started or was refused before.
  func end(_ outcome: CommandOutcome) {
    caller.take()?.answer(outcome)
  }

  /// Why the command must not start: the caller has cancelled it or is not authorized. nil if it may start.
  var refusal: CallerRefusal? { rights.flatMap { isCancelled ? .cancelled : $0.refusal() } }
}
