import ClusterProtocol
import GroupCoordinator
import Replication
import Raft

/// A job that commits an offset now and then, without joining its group. Checks when that offset expires (rule 52).
struct KafkaBatchJob {
  static let group: String = "job"
  /// `kafka.offsetRetention`, in nanoseconds.
  static let retention: UInt64 = Plan.second

  private var random: SeededRandom
  private var due: UInt64 = 0
  /// When the stored commit was sent; nil if there is none.
  private var committed: UInt64?

  init(seed: UInt64) { random = SeededRandom(seed: seed ^ 0x6A6F_6200) }

  var hasOffset: Bool { committed != nil }

  /// The metadata says when the commit was sent.
  mutating func request(offset: UInt64, at now: UInt64) -> KafkaGroupRequest? {
    guard due <= now else { return nil }
    due = now + random.below(3 * Self.retention)
    let offset: KafkaOffset = KafkaOffset("default", next: offset, metadata: "\(now)")
    return KafkaGroupRequest(Self.group, subject: "consumer", .commit([offset]))
  }

  /// Takes a committed entry, and returns what is wrong with it.
  mutating func follow(_ entry: CursorsEntry, at now: UInt64) -> String? {
    for cursor in entry.cursors where cursor.name == "kafka:" + Self.group {
      committed = UInt64(cursor.metadata)
    }
    guard entry.kafkaGroups.contains(where: { $0.name == Self.group && $0.deletes }),
      let sent = committed.take(), now - sent < Self.retention
    else { return nil }
    return "expired early: an offset, after \((now - sent) / 1_000_000) ms"
  }
}
