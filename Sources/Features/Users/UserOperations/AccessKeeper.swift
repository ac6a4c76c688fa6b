package import AccessGate
import ClusterProtocol
import GRPCWire
import Glibc
import ReplicaAccess
package import ReplicaRunner
import LogOperations
import LogState
import NIOCore
import Protobuf
import Raft
import Synchronization

/// Keeps the users and stored rules of this server's gate up to date with its replica.
package final class AccessKeeper: AccessSource {
  /// Asks the leader for the committed revision. The response is an `AccessChanges` with only that.
  fileprivate static let revisionMethod: String = "/raft.v1.Raft/AccessRevision"
  /// How long `nextCatchUp` waits for a leader and its entries.
  private static let longestCatchUp: Duration = .seconds(3)
  /// How long a login waits for that. After 2 s, clients take a server for one that hangs.
  private static let longestLoginWait: Duration = .milliseconds(1_500)
  /// Anybody can cause a question to the leader, with a wrong password.
  private static let questionInterval: Duration = .milliseconds(100)
  /// How often a follower looks whether it is behind: one that applies nothing still forwards its users' writes.
  private static let checkInterval: Duration = .seconds(1)
  private static let longestConfirmation: Duration = .seconds(5)
  private static let pollInterval: Duration = .milliseconds(10)
  /// The wall clock may jump while a replaced password waits for its end.
  private static let longestExpiryWait: UInt64 = 10

  private struct State {
    var runner: ReplicaRunner?
    var tasks: [Task<Void, Never>] = []
    /// The first revision that a leader has named since the start, or a later one that has not arrived in time.
    var required: UInt64?
    /// Nil until that one is in force, for open calls too.
    var inForce: UInt64?
    var nextQuestion: ContinuousClock.Instant = .now
  }

  private let gate: AccessGate
  private let recheckCalls: @Sendable () async -> Void
  private let state: Mutex<State> = .init(State())
  private let wakeUps: (stream: AsyncStream<Void>, continuation: AsyncStream<Void>.Continuation) =
    AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))
  private let catchUps: SharedAnswer<Bool> = .init()

  /// - Parameter recheckCalls: ends the open calls and connections that the gate no longer allows.
  package init(_ gate: AccessGate, recheckCalls: @escaping @Sendable () async -> Void) {
    (self.gate, self.recheckCalls) = (gate, recheckCalls)
  }

  /// The revision that is in force on all ports.
  package var revision: UInt64 { state.withLock { $0.inForce } ?? 0 }

  /// Call when the replica has another revision.
  @Sendable package func changed() { wakeUps.continuation.yield() }

  package func start(_ runner: ReplicaRunner) {
    state.withLock { $0.runner = runner }
    gate.users.source = self
    let following = Task { await follow(runner) }
    let confirming = Task {
      while !Task.isCancelled {
        if !gate.users.isConfirmed || revision > 0 && !runner.isLeader { _ = await nextCatchUp() }
        if gate.users.isConfirmed { try? await Task.sleep(for: Self.checkInterval) }
      }
    }
    state.withLock { $0.tasks = [following, confirming] }
  }

  /// Afterwards, nothing here uses the runner.
  package func stop() async {
    let tasks: [Task<Void, Never>] = state.withLock { state in
      state.runner = nil
      return state.tasks
    }
    for task in tasks { task.cancel() }
    for task in tasks { await task.value }
    _ = await nextCatchUp()
  }

  // MARK: Following the replica

  private func follow(_ runner: ReplicaRunner) async {
    var expiry: Task<Void, Never>?
    defer { expiry?.cancel() }
    for await _ in wakeUps.stream {
      guard let table = await runner.committedAccess() else { return }
      let isConfirmed: Bool = table.revision >= state.withLock { $0.required ?? .max }
      // At its start, a server has more in its log than it knows to be committed.
      guard table.revision >= gate.users.table.revision || isConfirmed && !gate.users.isConfirmed
      else { continue }
      expiry?.cancel()
      expiry = wakeUp(atExpiryIn: table)
      gate.use(table, isConfirmed: isConfirmed)
      await recheckCalls()
      if isConfirmed { state.withLock { $0.inForce = table.revision } }
    }
  }

  /// Has open calls checked again when the next replaced password ends.
  private func wakeUp(atExpiryIn table: AccessTable) -> Task<Void, Never>? {
    let now = UInt64(clamping: time(nil))
    guard let end = table.all.flatMap(\.verifiers).map(\.notAfter).filter({ $0 >= now }).min()
    else { return nil }
    return Task {
      while case let now = UInt64(clamping: time(nil)), now <= end {
        let wait: Duration = .seconds(min(end + 1 - now, Self.longestExpiryWait))
        guard (try? await Task.sleep(for: wait)) != nil else { return }
      }
      changed()
    }
  }

  // MARK: Catching up

  package func catchUp() async -> Bool {
    await within(Self.longestLoginWait) { await self.nextCatchUp() }
  }

  private func nextCatchUp() async -> Bool {
    await catchUps.next { [self] in
      guard let runner = state.withLock({ $0.runner }) else { return false }
      try? await Task.sleep(until: state.withLock { $0.nextQuestion })
      state.withLock { $0.nextQuestion = .now + Self.questionInterval }
      return await within(Self.longestCatchUp) { await self.reachLeader(of: runner) }
    } ?? false
  }

  private func reachLeader(of runner: ReplicaRunner) async -> Bool {
    var wanted: UInt64?
    while !Task.isCancelled, state.withLock({ $0.runner != nil }) {
      if wanted == nil, let found = await revision(atLeaderOf: runner) {
        wanted = found
        state.withLock { $0.required = $0.required ?? found }
        if !gate.users.isConfirmed { changed() }
      }
      if let wanted, let own = state.withLock({ $0.inForce }), own >= wanted { return true }
      try? await Task.sleep(for: Self.pollInterval)
    }
    if let wanted {
      state.withLock { $0.required = wanted }
      changed()
    }
    return false
  }

  /// Unlike a linearizable read, this lets a server that lacks only records go on.
  private func revision(atLeaderOf runner: ReplicaRunner) async -> UInt64? {
    await runner.wait(within: .milliseconds(250)) { $0.leader != nil }
    if runner.isLeader { return await Self.committedRevision(runner) }
    switch await runner.askLeader(ForwardedCall(Self.revisionMethod, [], by: "")) {
    case .success(let answer)?: return (try? AccessChanges(serialized: answer))?.revision
    case .failure?, nil: return nil
    }
  }

  fileprivate static func committedRevision(_ runner: ReplicaRunner) async -> UInt64? {
    // A read cannot be cancelled, and waits for the leader's first commit, which a full disk may put off.
    guard runner.status.isReady, await runner.linearizableEnd() != nil else { return nil }
    return await runner.committedAccess()?.revision
  }

  // MARK: The other servers

  package func servers(lacking revision: UInt64) async -> [String]? {
    guard let runner = state.withLock({ $0.runner }) else { return nil }
    return await withTaskGroup(of: String?.self) { group in
      for member in runner.status.members {
        group.addTask { await self.confirms(member, revision, runner) ? nil : member.name }
      }
      var names: [String] = []
      for await case let name? in group { names.append(name) }
      return names.sorted()
    }
  }

  private func confirms(_ member: Member, _ wanted: UInt64, _ runner: ReplicaRunner) async -> Bool {
    let end: ContinuousClock.Instant = .now + Self.longestConfirmation
    repeat {
      let found: UInt64? =
        member.id == runner.id ? revision : await runner.report(of: member)?.accessRevision
      if let found, found >= wanted { return true }
      if found == nil, !runner.status.reachable.contains(member.id) { return false }
    } while (try? await Task.sleep(for: Self.pollInterval)) != nil && .now < end
    return false
  }

  /// Cancels `work` after `limit`.
  private func within(_ limit: Duration, _ work: @escaping @Sendable () async -> Bool) async -> Bool
  {
    let task = Task(operation: work)
    let timer = Task {
      try await Task.sleep(for: limit)
      task.cancel()
    }
    defer { timer.cancel() }
    return await task.value
  }
}

extension MethodRouter {
  /// Answers another server's question for the revision.
  mutating func addAccessRevision(_ runner: ReplicaRunner) {
    add(forwarded: AccessKeeper.revisionMethod) { _, _, _ async throws(OperationError) in
      guard let revision = await AccessKeeper.committedRevision(runner) else { throw .notReady }
      var answer = AccessChanges()
      answer.revision = revision
      return answer.serialized()
    }
  }
}
