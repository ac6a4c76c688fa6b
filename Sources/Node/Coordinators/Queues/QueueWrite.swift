import ClusterProtocol
import CommitLog
import LogState
import Raft
import Replication

/// One write of the `QueueCoordinator`: what its queues share, and the answers, which hold once its entries are committed.
struct QueueWrite {
  var builder: EntryBuilder
  private(set) var outcomes: [(id: UInt64, outcome: CommandOutcome)] = []
  let host: any CoordinatorHost
  let histories: Histories
  /// Whether there is room for entries that free space.
  let takesCommands: Bool
  private(set) var room: QueueRoom
  /// All queues of this leader, by their ids.
  let queues: [UInt64: ServedQueue]
  let limits: QueueLimits
  var totals: QueueTable.Totals
  /// As in `QueueTable`, with the changes of this write.
  lazy var scheduleCreators: SubjectCounts = host.latest.queues.scheduleCreators
  /// How many workers have got jobs.
  var grants: Int = 0
  /// The names that several workers have, in any queues.
  private(set) lazy var sharedNames: Set<String> = {
    let states: QueueTable = host.latest.queues
    let names: [String] = states.ids.flatMap { states[$0]?.workers.map(\.name) ?? [] }
    var seen: Set<String> = []
    return Set(names.filter { !seen.insert($0).inserted })
  }()
  /// The bytes of outputs so far.
  private var recordBytes: UInt64 = 0
  /// By how much schedules have grown so far.
  private var stateBytes: UInt64 = 0

  init(
    _ builder: EntryBuilder, after state: ReplicatedState, on host: any CoordinatorHost,
    _ limits: QueueLimits, queues: [UInt64: ServedQueue]
  ) {
    self.queues = queues
    (self.builder, self.host, self.limits) = (builder, host, limits)
    (histories, totals, takesCommands) = (state.histories, state.queues.totals, host.takesCommands)
    room = QueueRoom(
      takesCommands ? host.commandRoom : 0, allowance: host.commandAllowance,
      isDiskFull: !host.admits(records: 0))
  }

  /// Whether all servers store a schedule's creator, and its fields from `setAt` on.
  var storesWholeSchedules: Bool { host.latest.featureLevel >= FeatureLevel.version2 }

  /// A number that no receipt of an earlier write has, in any history.
  var newReceipt: UInt64 { histories.number(of: builder.nextIndex) }

  /// Takes room for so many bytes of records, if the disks have it.
  mutating func admit(records bytes: UInt64) -> Bool {
    guard host.admits(records: recordBytes + bytes) else { return false }
    recordBytes += bytes
    return true
  }

  /// Takes room for more replicated state, if the disks have it.
  mutating func admit(state bytes: UInt64) -> Bool {
    guard bytes == 0 || host.admit(state: stateBytes + bytes, expires: false) else { return false }
    stateBytes += bytes
    return true
  }

  /// Takes room for notes or leases, if that leaves the margin of their use.
  mutating func admit(_ bytes: UInt64, for use: QueueRoom.Use) -> Bool {
    guard room.admits(bytes, for: use) else { return false }
    room.take(bytes)
    return true
  }

  /// Takes room for what follows from something that was admitted.
  mutating func take(_ bytes: UInt64) { room.take(bytes) }

  /// The queue, and those whose workers wait for space in it, also by way of others. Their limits do not apply to its outputs,
  /// or none of them would ever shrink.
  func queues(waitingFor queue: UInt64) -> Set<UInt64> {
    var found: Set<UInt64> = [queue]
    var rest: [ServedQueue] = queues.values.filter { !$0.awaitedQueues.isEmpty }
    while let place = rest.firstIndex(where: { other in
      other.awaitedQueues.values.contains { !$0.isDisjoint(with: found) }
    }) {
      found.insert(rest.remove(at: place).id)
    }
    return found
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
