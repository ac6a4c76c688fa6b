package import Replication
package import Raft
import Synchronization

/// What the owner of an `Uploader` must carry out.
package enum UploadAction {
  /// Run this on the upload thread, then call `finished`.
  case run(UploadStep)
  /// Effects of the replica.
  case effects([ReplicaEffect])
  /// Ask this server for `MaintenanceExecutor.pieces` of these entries. `fetched` takes the answer.
  case fetch(ClosedRange<UInt64>, from: NodeID)
  case answer(id: UInt64, UploadAnswer)
}

/// What an operator, or a server that stops, can ask of the leader.
package enum UploadRequest: Sendable, Equatable {
  /// Claims the prefix for this history.
  case takeOver
  /// Makes a restore point with all that is committed. Unless it is forced, one that has no less will do.
  case save(isForced: Bool)
  /// Lets the kept restore point with this name expire.
  case discard(String)
  /// Brings the status up to date by an audit, unless one has just run, or none can.
  case check
}

/// The outcome of an `UploadRequest`.
package enum UploadAnswer: Sendable, Equatable {
  case done
  case notLeader
  /// Repeating it does not help.
  case refused(String)
  case failed(String)
}

/// Work that makes at most one request of the store. The uploader touches nothing that it uses until `finished`.
package final class UploadStep: @unchecked Sendable {
  private let share: Atomic<UInt64> = Atomic(100)
  private var body: (() -> Void)?

  init(_ body: @escaping () -> Void) { self.body = body }

  /// How much of a core the step should take while entries arrive, from 1 to 100. It can change during `run`.
  package var percent: UInt64 { share.load(ordering: .relaxed) }

  /// Calls `Pacing.rest` often.
  package func run() {
    body?()
    body = nil
  }

  func allow(percent: UInt64) { share.store(percent, ordering: .relaxed) }
}
