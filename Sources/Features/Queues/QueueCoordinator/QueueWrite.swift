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
  /// Whether records are refused.
  let isDiskFull: Bool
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
  /// The cost of the requests so far.
  private var taken: UInt64 = 0

  init(
    _ builder: EntryBuilder, after state: ReplicatedState, on host: any CoordinatorHost,
    _ limits: QueueLimits, queues: [UInt64: ServedQueue]
  ) {
    self.queues = queues
    (self.builder, self.host, self.limits) = (builder, host, limits)
    (histories, totals) = (state.histories, state.queues.totals)
    isDiskFull = host.answer(to: SpaceRequest(.add)) == .no
  }

  /// A number that no receipt of an earlier write has, in any history.
  var newReceipt: UInt64 { histories.number(of: builder.nextIndex) }

  /// Whether a worker's result could be stored.
  var storesResults: Bool { host.answer(to: SpaceRequest(.advance), besides: taken) == .now }

  /// Takes the space for a request, if the ledger grants it. Records have waited for their turn in `PendingRequests`.
  mutating func admit(_ request: SpaceRequest) -> Bool {
    let answer: SpaceAnswer = host.answer(to: request, besides: taken)
    guard answer == .now || answer == .later && request.use == .add else { return false }
    taken += request.cost
    return true
  }

  /// Counts what follows from something that was admitted.
  mutating func take(_ bytes: UInt64) { taken += bytes }

  /// As in `CoordinatorHost`, after the requests so far.
  func most(upTo limit: Int, _ request: (Int) -> SpaceRequest) -> Int {
    host.most(upTo: limit, besides: taken, request)
  }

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
