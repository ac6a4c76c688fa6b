import ClusterProtocol
import ReplicaAccess
import LogOperations
import NIOCore
import Raft

/// The leader's view of the servers that can serve consumers. One event loop renews it for as long as they fetch.
final class ReadShares {
  private static let renewal: TimeAmount = .milliseconds(500)
  private static let maxAge: TimeAmount = .seconds(2)
  /// A follower is up to date if it needs at most so much longer than the majority.
  private static let grace: Duration = .milliseconds(50)

  private let service: ServiceLoop
  private var shares: [Int32?] = []
  private var measured: NIODeadline = .distantPast
  private var isMeasuring: Bool = false

  init(_ service: ServiceLoop) { self.service = service }

  /// The broker number of each reachable member with a Kafka address. It is nil for the leader and for a follower that lags,
  /// so that a moment's lag moves no other server's partitions. Empty without a recent measurement.
  func current() -> [Int32?] {
    let now: NIODeadline = .now()
    if !isMeasuring, now >= measured + Self.renewal { renew() }
    return now < measured + Self.maxAge ? shares : []
  }

  private func renew() {
    isMeasuring = true
    let core: LogServiceCore = service.core
    let result: EventLoopPromise<[Int32?]> = service.eventLoop.makePromise(of: [Int32?].self)
    result.futureResult.assumeIsolated().whenSuccess { found in
      self.shares = found
      self.measured = .now()
      self.isMeasuring = false
    }
    Task { result.succeed(await ReadShares.measure(core)) }
  }

  private static func measure(_ core: LogServiceCore) async -> [Int32?] {
    let status: RaftStatus = core.runner.status
    let began: UInt64 = NIODeadline.now().uptimeNanoseconds
    // Its round of heartbeats shows a frozen follower even if nothing is written.
    guard await core.runner.linearizableEnd() != nil else { return [] }
    let first: [Int32?] = await shares(core, asOf: status, since: began)
    guard first.count(where: { $0 == nil }) > 1 else { return first }
    try? await Task.sleep(for: grace)
    return await shares(core, asOf: status, since: began)
  }

  private static func shares(_ core: LogServiceCore, asOf status: RaftStatus, since began: UInt64)
    async -> [Int32?]
  {
    let progress: [(status: FollowerStatus, silence: UInt64)] = await core.runner.followers()
    let elapsed: UInt64 = NIODeadline.now().uptimeNanoseconds - began
    var found: [Int32?] = []
    for member in status.members where member.brokerNumber > 0 && !member.kafkaAddress.isEmpty {
      guard member.id == status.leader || status.reachable.contains(member.id) else { continue }
      let isCurrent: Bool = progress.contains { follower in
        guard follower.status.node == member.id else { return false }
        return follower.status.match >= status.commitIndex && follower.silence <= elapsed
      }
      found.append(isCurrent ? Int32(clamping: member.brokerNumber) : nil)
    }
    return found
  }
}
