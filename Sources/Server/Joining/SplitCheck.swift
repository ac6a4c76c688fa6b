package import ClusterProtocol
import GRPCWire
import ReplicaAccess
package import ReplicaRunner
import RPC
import Synchronization

/// Raises CLUSTER_SPLIT while servers that `join.seeds` puts together run as separate clusters. A server that first starts
/// without seeds forms a cluster of its own, and its data folder stays in it.
package final class SplitCheck: Sendable {
  /// A server outside this cluster.
  private struct Sighting {
    let text: String
    /// Nil if only its calls are known.
    let seed: PeerAddress?
    /// Whether its cluster has a member at this server's address, with another data folder.
    let isPredecessor: Bool
    let firstRound: Int
    let lastRound: Int
  }

  private struct State {
    var round: Int = 0
    /// By advertised address.
    var sightings: [String: Sighting] = [:]
    var raised: [ServerAlarm] = []
  }

  private static let interval: Duration = .seconds(10)
  /// One slow response must not clear the alarm.
  private static let maxSilentRounds: Int = 2
  private static let maxSightings: Int = 16

  private let seeds: [PeerAddress]
  private let runner: ReplicaRunner
  private let raise: @Sendable ([ServerAlarm]) -> Void
  private let state: Mutex<State> = Mutex(State())

  /// - Parameter raise: replaces the alarms of this check.
  package init(
    seeds: [PeerAddress], _ runner: ReplicaRunner,
    raise: @escaping @Sendable ([ServerAlarm]) -> Void
  ) {
    self.seeds = seeds
    self.runner = runner
    self.raise = raise
  }

  /// Asks the seeds, and watches who calls `endpoint`, until the task is cancelled.
  package func run(_ endpoint: RaftEndpoint) async {
    endpoint.introduce { [self] caller in
      note(caller, at: seeds.first { "\($0)" == caller.sender?.address })
      return runner.answer(caller)
    }
    while !Task.isCancelled {
      let members: [String] = runner.status.members.map(\.address)
      await withDiscardingTaskGroup { group in
        for seed in seeds where !members.contains("\(seed)") {
          group.addTask { await self.ask(seed) }
        }
        for caller in endpoint.presentCallers where isAlone && !seeds.contains(caller) {
          group.addTask { [self] in
            guard let answer = try? await runner.meet(at: caller), isPredecessor(answer) else {
              return
            }
            note(answer, at: nil)
          }
        }
      }
      try? await Task.sleep(for: Self.interval)
      update { state in
        state.round += 1
        let oldest: Int = state.round - Self.maxSilentRounds
        state.sightings = state.sightings.filter { $0.value.lastRound >= oldest }
      }
    }
  }

  private var isAlone: Bool { runner.status.members.map(\.id) == [runner.id] }

  private func isPredecessor(_ other: Introduction) -> Bool {
    let address: String? = runner.introduction.sender?.address
    return other.members.contains { $0.address == address && $0.id != runner.id }
  }

  private func ask(_ seed: PeerAddress) async {
    do throws(RPCError) {
      if let answer = try await runner.meet(at: seed) { note(answer, at: seed) }
    } catch .status(let status) where status.code == .permissionDenied && isAlone {
      note("\(seed) refuses this server (see tls.peerNames)", of: "\(seed)", at: seed)
    } catch {
      // A server that is down takes no records.
    }
  }

  private func note(_ other: Introduction, at seed: PeerAddress?) {
    guard let server = other.sender else { return }
    guard other.isFormed, let cluster = other.initialCluster?.clusterID,
      cluster != runner.introduction.initialCluster?.clusterID
    else { return update { $0.sightings[server.address] = nil } }
    note(
      "\(server.name) at \(server.address) is in cluster \(cluster)", of: server.address, at: seed,
      isPredecessor: isPredecessor(other))
  }

  private func note(
    _ text: String, of address: String, at seed: PeerAddress?, isPredecessor: Bool = false
  ) {
    update { state in
      let earlier: Sighting? = state.sightings[address]
      guard earlier != nil || state.sightings.count < Self.maxSightings else { return }
      state.sightings[address] = Sighting(
        text: text, seed: seed ?? earlier?.seed,
        isPredecessor: isPredecessor || earlier?.isPredecessor == true,
        firstRound: earlier?.firstRound ?? state.round,
        lastRound: state.round)
    }
  }

  private func update(_ change: (inout State) -> Void) {
    state.withLock { state in
      change(&state)
      let alarms: [ServerAlarm] = alarms(for: state.sightings)
      if exchange(&state.raised, with: alarms) != alarms { raise(alarms) }
    }
  }

  private func alarms(for sightings: [String: Sighting]) -> [ServerAlarm] {
    // The address of another member has the alarm OTHER_CLUSTER.
    let members: [String] = runner.status.members.filter { $0.id != runner.id }.map(\.address)
    let found: [Sighting] = sightings.filter { !members.contains($0.key) }.values.filter {
      // The first server may have no seeds itself. A single call is a refused `cluster add`, and another cluster's wrong seeds
      // must not fail the health of a complete cluster.
      $0.seed != nil || $0.isPredecessor || isAlone && $0.lastRound > $0.firstRound
    }
    guard !found.isEmpty else { return [] }
    let others: String = found.map(\.text).sorted().joined(separator: ", ")
    let text: String =
      found.contains(where: \.isPredecessor)
      ? "this server has a new data folder, and runs a second cluster beside the one that it was a member of: \(others). "
        + "That one has the history: keep it, unless this server was restored to replace it. Ask it for `cluster status`, and do what its alarm says"
      : "join.seeds connects separate clusters, and each takes its own records: \(others). "
        + "Keep the cluster that has the history (after `distlogd recover`, the recovered one), and copy the others' records to it. "
        + "Then stop all their servers, move their data folders aside, and start them. If they are meant to be separate, correct join.seeds"
    return [ServerAlarm(.clusterSplit, text + " (docs/operations.md#the-cluster-is-split)")]
  }
}
