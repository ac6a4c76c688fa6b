import Bucket
import ClusterProtocol
import Raft
import ReplicaRunner

/// Turns the state of uploads and of this server's reads into alarms and log lines. Times are in nanoseconds.
struct BucketHealth {
  /// An alarm is logged again when its text changes, and each attempt fails with another object's name.
  private static let causeLifetime: UInt64 = 60_000_000_000

  private(set) var alarms: [ServerAlarm] = []
  /// Whether this server follows a leader without a bucket.
  var leaderLacksBucket: Bool = false
  let interval: UInt64
  private var before: UploadStatus?
  private var unreadableSince: Instant?
  private var garbageSince: Instant?
  private var cause: (text: String, seen: Instant)?

  init(interval: UInt64) { self.interval = interval }

  /// Returns what to log.
  /// - Parameter status: nil unless this server leads.
  mutating func update(_ status: UploadStatus?, readFailure: String?, at now: Instant)
    -> [RaftEvent]
  {
    unreadableSince = readFailure == nil ? nil : unreadableSince ?? now
    garbageSince = status?.keepsGarbage == true ? garbageSince ?? now : nil
    if let text = status?.phase == .failing || status?.phase == .waiting
      ? status?.detail : readFailure
    {
      if cause.map({ now.since($0.seen) > Self.causeLifetime }) ?? true { cause = (text, now) }
    } else {
      cause = nil
    }
    alarms = [
      behindAlarm(status, at: now), status.flatMap(Self.ownerAlarm),
      status.flatMap(Self.damageAlarm),
    ]
    .compactMap { $0 }
    defer { before = status }
    return status.map { events($0) } ?? []
  }

  private func events(_ status: UploadStatus) -> [RaftEvent] {
    var events: [RaftEvent] = []
    if let before, before.restoreIndex < status.restoreIndex {
      events.append(.restorePoint(index: status.restoreIndex, bytes: status.bytes))
    }
    if status.phase == .failing, before?.phase != .failing {
      events.append(
        .warning("an upload to the bucket failed: retrying", fields: ["error": status.detail]))
    }
    return events
  }

  private func behindAlarm(_ status: UploadStatus?, at now: Instant) -> ServerAlarm? {
    let problem: String
    if status?.isBehind == true {
      problem =
        "the bucket has had no restore point for three intervals, so new records have no backup and stay on the disks"
    } else if let unreadableSince, now.since(unreadableSince) / 3 > interval {
      problem =
        "this server cannot read the bucket, so it cannot evict records or serve evicted ones"
    } else if leaderLacksBucket {
      return ServerAlarm(
        .bucketBehind,
        "the leader has no bucket.url, so new records have no backup: set it on all servers")
    } else if let status, status.isDisputed, status.phase != .notOwned {
      return ServerAlarm(
        .bucketBehind,
        "the prefix is disputed, so the bucket keeps growing: \(UploadStatus.disputeAdvice)")
    } else if let status, let garbageSince, now.since(garbageSince) / 3 > interval {
      return ServerAlarm(.bucketBehind, "the bucket keeps growing; \(status.detail)")
    } else {
      return nil
    }
    let remedy: String =
      cause.map { "check the store, and run \"distlogd check\" on this server: \($0.text)" }
      ?? "uploads are too slow: check the store and the network, and watch the backlog in \"distlog-client bucket status\""
    return ServerAlarm(.bucketBehind, "\(problem); \(remedy)")
  }

  private static func ownerAlarm(_ status: UploadStatus) -> ServerAlarm? {
    guard status.phase == .notOwned else { return nil }
    return ServerAlarm(
      .bucketNotOwned,
      "this cluster does not own its bucket, so it uploads and evicts nothing: \(status.advice)")
  }

  private static func damageAlarm(_ status: UploadStatus) -> ServerAlarm? {
    guard let first = status.damaged.first else { return nil }
    let others: String = status.damaged.count > 1 ? ", or \(status.damaged.count - 1) more" : ""
    let advice: String = status.phase == .notOwned ? status.advice : UploadStatus.repairAdvice
    return ServerAlarm(
      .bucketDamaged,
      "a restore could not use the object \(first.object) (\(first.error))\(others). Next: \(advice)"
    )
  }
}
