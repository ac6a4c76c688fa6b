package import DistlogClient
internal import Glibc
import LogAPI

/// Kills the leader of a cluster on this machine during a `ProduceBench`, and measures how long writes stop.
package struct LeaderKiller: Sendable {
  /// The process of a leader.
  package struct Target: Sendable {
    package let server: String
    package let process: Int32
  }

  /// How long the load runs before a kill, and after writes have resumed.
  private static let calmTime = Duration.seconds(1)
  /// How long a killed server may take to come back before the next kill.
  private static let returnTime = Duration.seconds(30)

  private let client: DistlogClient

  package init(_ client: DistlogClient) { self.client = client }

  /// Finds the leader's process. Throws unless the cluster would survive its end.
  package func target() async throws -> Target {
    let list = try await client.servers()
    let servers = list.servers
    let voters = servers.filter { !$0.isLearner }
    guard voters.count >= 3 else {
      throw ProgramFailure(
        .precondition, code: .tooFewServers,
        "a failover needs three voters, and this cluster has \(voters.count); no server was killed",
        hint: "`distlogd dev` starts three servers on this machine")
    }
    let down = voters.filter { !$0.isReachable }.map(\.id)
    guard down.isEmpty, let leader = servers.first(where: \.isLeader) else {
      let problem = down.isEmpty ? "there is no leader" : "\(down.joined(separator: ", ")) is down"
      throw ProgramFailure(
        .temporary, code: .notHealthy, "\(problem): a kill could stop the cluster",
        hint: "start the servers; `distlogd dev` restarts killed ones by itself")
    }
    let address = try ServerAddress(leader.address)
    guard let process = LocalServer.process(host: address.host, port: address.port),
      await isMember(address, of: list)
    else {
      throw ProgramFailure(
        .precondition, code: .notLocal,
        "no distlogd of this cluster and this user listens on this machine at \(leader.address), the address of the leader",
        hint: "run this on the machine of the servers, as their user")
    }
    return Target(server: leader.id, process: process)
  }

  /// Asks the server at an address itself. Through a tunnel, a cluster may name an address that another server has here.
  private func isMember(_ address: ServerAddress, of list: ServerList) async -> Bool {
    var configuration = client.configuration
    configuration.servers = [address]
    configuration.asksOthers = false
    guard let direct = try? DistlogClient(configuration) else { return false }
    let own = try? await direct.servers()
    await direct.close()
    return own?.clusterID == list.clusterID
  }

  /// Kills the leader `count` times, or until the bench has stopped. Returns the kills, and what has prevented the next one.
  /// - Parameter report: called after each kill, when writes have resumed.
  package func kill(
    count: Int, during bench: ProduceBench, report: @MainActor (BenchResult.Kill) -> Void
  ) async -> (kills: [BenchResult.Kill], failure: (any Error)?) {
    var kills: [BenchResult.Kill] = []
    do {
      while kills.count < count, let target = try await nextTarget(bench) {
        _ = bench.takeLongestGap()
        guard Glibc.kill(target.process, SIGKILL) == 0 else {
          throw ProgramFailure.io("cannot kill process \(target.process)", errno: errno)
        }
        // Acknowledgements of the old leader may still be on their way.
        try await Task.sleep(for: Self.calmTime)
        let time = ContinuousClock.now
        while !bench.isStopped, !bench.hasAcknowledgement(after: time) {
          try await Task.sleep(for: .milliseconds(10))
        }
        kills.append(BenchResult.Kill(server: target.server, gap: bench.takeLongestGap()))
        await report(kills[kills.count - 1])
      }
    } catch {
      return (kills, error)
    }
    return (kills, nil)
  }

  /// Waits until all voters have been up for `calmTime`, so that a restarted one has caught up. Nil if the bench has stopped.
  private func nextTarget(_ bench: ProduceBench) async throws -> Target? {
    let limit = ContinuousClock.now + Self.returnTime
    while !bench.isStopped {
      do {
        _ = try await target()
        try await Task.sleep(for: Self.calmTime)
        return bench.isStopped ? nil : try await target()
      } catch let failure as ProgramFailure where failure.exitCode == .temporary && .now < limit {
        try await Task.sleep(for: .milliseconds(100))
      }
    }
    return nil
  }
}
