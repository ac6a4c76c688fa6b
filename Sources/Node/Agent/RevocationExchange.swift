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

  private mutating func ask(_ member: Member) async {
    let request: ReportRequest = request(seen: seen[member.id])
    guard let text = await runner.report(of: member, request)?.revocations else { return }
    if text.isEmpty {
      seen[member.id] = request.seenRevocations
    } else if await learn(text) {
      seen[member.id] = SharedRevocations(text).fingerprint
    }
  }
}
