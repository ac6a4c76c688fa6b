import LogState
import Raft
import Replication

/// One write of the `QueueCoordinator`: what its queues share, and the answers, which hold once its entries are committed.
struct QueueWrite {
  var builder: EntryBuilder
  private(set) var outcomes: [(id: UInt64, outcome: CommandOutcome)] = []
  let host: any CoordinatorHost
  let histories: Histories
  /// Whether there is room for entries without outputs and errors.
  let takesCommands: Bool
  let limits: QueueLimits
  /// The sums over all queues.
  var totals: (workers: Int, running: Int)
  /// The bytes of outputs and errors so far.
  private var recordBytes: UInt64 = 0

  init(
    _ builder: EntryBuilder, after state: ReplicatedState, on host: any CoordinatorHost,
    _ limits: QueueLimits
  ) {
    (self.builder, self.host, self.limits) = (builder, host, limits)
    (histories, totals, takesCommands) = (state.histories, state.queues.totals, host.takesCommands)
  }

  /// A number that no receipt of an earlier write has, in any history.
  var newTurn: UInt64 { histories.number(of: builder.nextIndex) }

  /// Takes room for so many bytes of records, if the disks have it.
  mutating func admit(records bytes: UInt64) -> Bool {
    guard host.admits(records: recordBytes + bytes) else { return false }
    recordBytes += bytes
    return true
  }

  mutating func answer(_ id: UInt64, _ outcome: QueueOutcome) {
    outcomes.append((id, .coordinated(CoordinatorAnswer(outcome))))
  }

  mutating func refuse(_ id: UInt64, _ refusal: CommandRefusal) {
    outcomes.append((id, .refused(refusal)))
  }
}

extension CommandRefusal {
  static func queue(_ refusal: JobRefusal) -> Self { .coordinated(CoordinatorAnswer(refusal)) }
}
