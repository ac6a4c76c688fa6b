package import ClusterProtocol
import GRPCWire
import Protobuf
import ReplicaAccess
package import Replication
package import NIOCore
package import Raft

/// Asks the replica what the servers are fit for.
extension ReplicaRunner {
  /// The method of a `ForwardedCall` for `testEntry`. Its response is a `ServerReport` with only `lastIndex`.
  static let testEntryMethod: String = "/raft.v1.Raft/TestEntry"

  /// As in `Replica`; the first step of a stop. A leader that hands over waits for its successor, but not longer than `limit`.
  package func retire(within limit: TimeAmount) async {
    let choices: Int = await onLoop { [self] in
      status.reachable.count(where: replica.core.mayLead)
    }
    if choices > 1 { _ = await testSuccessor(nil, within: Duration(limit) / 2) }
    let handsOver: Bool = await onLoop { [self] in
      step { replica.retire(at: $0) }
      if !isStopping { publish() }
      return replica.core.isHandingOver
    }
    if handsOver { await wait(within: limit) { $0.role != .leader && $0.leader != nil } }
  }

  /// Why a member is not fit for `duty`, as far as this leader knows; nil if it is.
  /// - Parameter patience: how long it may take to become so, as after its start.
  package func obstacle(
    of node: NodeID, to duty: Fitness.Duty, patience: Duration
  ) async -> Fitness.Condition? {
    await poll(for: patience) { [self] in replica.fitness(of: node).allows(duty) }
    return await onLoop { [self] in replica.fitness(of: node).obstacle(to: duty) }
  }

  /// A new leader knows no fit voter until they have answered a heartbeat.
  package func awaitSuccessor(within limit: Duration) async {
    await poll(for: limit) { [self] in replica.core.successor != nil || replica.core.voters == [id]
    }
  }

  /// Whether `node`, or else the successor that a transfer would choose, passes a `WriteTest`. True if no write is at stake.
  package func testSuccessor(_ node: NodeID?, within limit: Duration) async -> Bool {
    guard let test = await beginTestIfStoring() else { return true }
    let isApproved: @Sendable () -> Bool = { [self] in
      (node ?? replica.core.successor).map { test.approves(successor: $0, replica.core) } ?? false
    }
    await poll(for: limit) { [self] in isApproved() || replica.core.successor == nil }
    return await onLoop(isApproved)
  }

  /// Has the leader append an empty entry, which a server whose disk hangs never applies. Returns its index; 0 if no
  /// write is at stake; nil if no leader answers within `limit`.
  package func testEntry(within limit: Duration) async -> UInt64? {
    if isLeader { return await beginTestIfStoring()?.index ?? 0 }
    let call = Task { await askLeader(ForwardedCall(Self.testEntryMethod, [], by: "")) }
    let timer = Task {
      try await Task.sleep(for: limit)
      call.cancel()
    }
    defer { timer.cancel() }
    guard case .success(let answer)? = await call.value else { return nil }
    return try? ServerReport(serialized: answer).lastIndex
  }

  func appendTestEntryForOtherServer() async -> Result<ForwardedResponse, Status> {
    var answer = ServerReport()
    answer.lastIndex = await beginTestIfStoring()?.index ?? 0
    return .success(ForwardedResponse(answer.serialized()))
  }

  /// The fitness of the servers that have sent `reports`, and of this one. Any server can ask this.
  package func fitness(from reports: [NodeID: ServerReport]) -> [NodeID: Fitness] {
    var all: [NodeID: Fitness] = reports.mapValues { report in
      Fitness(bits: report.conditions)
        .with(.full, if: report.alarms.contains { $0.kind == AlarmKind.diskFull })
    }
    all[id] = all[id] ?? fitness
    let voters: [Fitness] = status.members.filter { !$0.isLearner }
      .map { all[$0.id] ?? Fitness().with(.silent) }
    return all.mapValues { $0.counted(among: voters) }
  }

  /// On the leader: the followers whose disks hang or have failed. Call on the event loop.
  var sickFollowers: Set<NodeID> {
    guard replica.core.role == .leader else { return [] }
    return Set(
      replica.core.voters.lazy.filter { [core = replica.core] in
        core.fitness(of: $0).has(.diskFailed) || core.fitness(of: $0).has(.diskHangs)
      })
  }

  /// Those of `nodes` that pass a `WriteTest`.
  package func storing(among nodes: Set<NodeID>) async throws(CommandRefusal) -> Set<NodeID> {
    let test: WriteTest = try await onLoop { [self] in beginWriteTest() }.get()
    while await pause() {
      let passed: Set<NodeID>? = await onLoop { [self] in
        isStopping ? [] : replica.result(of: test, among: nodes, at: Self.now())
      }
      if let passed { return passed }
    }
    return []
  }

  private func beginWriteTest() -> Result<WriteTest, CommandRefusal> {
    guard !isStopping else { return .failure(.raft(.notLeader(nil))) }
    let (test, effects) = replica.beginWriteTest(at: Self.now())
    step { _ in effects }
    return test
  }

  /// Full disks may be unable to take even an empty entry, which would hold up a transfer.
  private func beginTestIfStoring() async -> WriteTest? {
    await onLoop { [self] in replica.core.storesRecords ? try? beginWriteTest().get() : nil }
  }

  private func poll(for limit: Duration, until isDone: @escaping @Sendable () -> Bool) async {
    let end: ContinuousClock.Instant = .now + limit
    while await !onLoop(isDone), isLeader, .now < end, await pause() {}
  }

  /// Returns false if the task is cancelled.
  private func pause() async -> Bool { (try? await Task.sleep(for: .milliseconds(10))) != nil }
}
