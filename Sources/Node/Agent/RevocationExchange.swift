import ClusterProtocol
import ReplicaAccess
import ReplicaRunner
import Raft
import Synchronization

/// Fetches the other servers' revocation lists. So a server that starts with an empty disk and an old `tls.crl` does not
/// bring a revoked certificate back.
struct RevocationExchange {
  private static let interval: Duration = .seconds(10)
  private static let firstInterval: Duration = .milliseconds(20)
  /// A server that admits no client without the answer gives a slow leader this long.
  private static let leaderTimeout: Duration = .seconds(10)

  private let runner: ReplicaRunner
  /// Returns false if it has to get the same lists again.
  private let learn: @Sendable ([UInt8]) async -> Bool
  /// For each server that has answered, the fingerprint of lists that need not be sent again.
  private var seen: [NodeID: UInt64] = [:]

  init(_ runner: ReplicaRunner, learn: @escaping @Sendable ([UInt8]) async -> Bool) {
    self.runner = runner
    self.learn = learn
  }

  /// Asks the members and the seeds once, side by side. A new server may know no current member yet.
  func askAll(seeds: [PeerAddress]) async {
    let others: [Member] = runner.status.members.filter { $0.id != runner.id }
    await withDiscardingTaskGroup { group in
      for address in Set(others.compactMap { PeerAddress($0.address) } + seeds) {
        group.addTask {
          let text: [UInt8]? = await runner.report(at: address, request(seen: nil))?.revocations
          if let text, !text.isEmpty { _ = await learn(text) }
        }
      }
    }
  }

  /// Returns true once this server is a member and has the leader's lists; false if the task is cancelled.
  mutating func awaitLeader() async -> Bool {
    repeat {
      let status: RaftStatus = runner.status
      guard runner.isMember, let leader = status.leader else { continue }
      let others: [Member] = status.members.filter { $0.id != runner.id }
      if others.isEmpty { return true }
      // If this server was elected meanwhile, any other one has to do.
      for member in others where leader == member.id || leader == runner.id {
        await ask(member, timeout: Self.leaderTimeout)
        if seen[member.id] != nil { return true }
      }
    } while (try? await Task.sleep(for: Self.firstInterval * 5)) != nil
    return false
  }

  /// Runs until its task is cancelled.
  mutating func run() async {
    var pause: Duration = Self.firstInterval
    repeat {
      let others: [Member] = runner.status.members.filter { $0.id != runner.id }
      seen = seen.filter { known in others.contains { $0.id == known.key } }
      for member in others { await ask(member) }
      // A new server first has to learn who the others are.
      pause = seen.isEmpty ? min(pause * 5 / 4, Self.interval) : Self.interval
    } while (try? await Task.sleep(for: pause)) != nil
  }

  private func request(seen fingerprint: UInt64?) -> ReportRequest {
    var request = ReportRequest()
    request.seenRevocations = fingerprint ?? runner.revocations.withLock { $0.fingerprint }
    return request
  }

  private mutating func ask(_ member: Member, timeout: Duration = .seconds(1)) async {
    let request: ReportRequest = request(seen: seen[member.id])
    guard let text = await runner.report(of: member, request, timeout: timeout)?.revocations else {
      return
    }
    if text.isEmpty {
      seen[member.id] = request.seenRevocations
    } else if await learn(text) {
      seen[member.id] = SharedRevocations(text).fingerprint
    }
  }
}
