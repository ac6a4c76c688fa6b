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
  /// A server that admits no client without the answer gives a slow member this long.
  private static let memberTimeout: Duration = .seconds(10)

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

  /// Returns true once this server is a member, has asked all others, and has put every list that it got in force; false if
  /// the task is cancelled. A member that is down holds up no new server, unless it leads.
  func awaitMembers() async -> Bool {
    var unlearned: Set<[UInt8]> = []
    repeat {
      let status: RaftStatus = runner.status
      guard runner.isMember, let leader = status.leader else { continue }
      let others: [Member] = status.members.filter { $0.id != runner.id }
      let reports: [NodeID: ServerReport] = await reports(of: others)
      unlearned.formUnion(reports.values.map(\.revocations).filter { !$0.isEmpty })
      for text in unlearned where await learn(text) { unlearned.remove(text) }
      guard unlearned.isEmpty, leader == runner.id || reports[leader] != nil else { continue }
      // Servers that wait themselves prove nothing, unless no other is left.
      let isConfirmed: Bool = reports.values.contains {
        !Fitness(bits: $0.conditions).has(.catchingUp)
      }
      if isConfirmed || reports.count == others.count { return true }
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

  private func reports(of members: [Member]) async -> [NodeID: ServerReport] {
    let request: ReportRequest = request(seen: nil)
    return await withTaskGroup(of: (NodeID, ServerReport?).self) { group in
      for member in members {
        group.addTask {
          (member.id, await runner.report(of: member, request, timeout: Self.memberTimeout))
        }
      }
      var reports: [NodeID: ServerReport] = [:]
      for await (node, report) in group { reports[node] = report }
      return reports
    }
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
