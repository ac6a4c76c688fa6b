package import LogGroup
package import Raft
import Synchronization

/// What the owner of an `Uploader` must carry out.
package enum UploadAction {
  /// Run this on the upload thread, then call `finished`.
  case run(UploadStep)
  /// Effects of the replica.
  case effects([ReplicaEffect])
  /// Ask this server for `ReplicaDisk.pieces` of these entries. `fetched` takes the answer.
  case fetch(ClosedRange<UInt64>, from: NodeID)
  case answer(id: UInt64, UploadAnswer)
}

/// The outcome of a take-over.
package enum UploadAnswer: Sendable, Equatable {
  case owned
  case notLeader
  /// Repeating it does not help.
  case refused(String)
  case failed(String)
}

/// Work that makes at most one request of the store. The uploader touches nothing that it uses until `finished`.
package final class UploadStep: @unchecked Sendable {
  private let isUrgent: Atomic<Bool> = Atomic(false)
  private var body: ((_ rest: @escaping () -> Void) -> Void)?

  init(_ body: @escaping (_ rest: @escaping () -> Void) -> Void) { self.body = body }

  /// - Parameter rest: called often during work that can wait. It may sleep.
  package func run(rest: @escaping () -> Void = {}) {
    body?({ if !self.isUrgent.load(ordering: .relaxed) { rest() } })
    body = nil
  }

  func hurry() { isUrgent.store(true, ordering: .relaxed) }
}
