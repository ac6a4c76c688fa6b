import CommitLog
import LogState

/// The keys that have a value in any partition of a topic, as a Bloom filter. Their tombstones stay: one may be all that hides
/// an older value in another partition. A false match only keeps a tombstone longer.
final class TopicKeys {
  /// With both, one match in a million is false.
  private static let wordsOfRecord: UInt64 = 2
  private static let probes: UInt64 = 4

  /// The ids of the partitions.
  let logs: Set<UInt64>
  /// If set, the filter is of no use.
  private(set) var hasFailed: Bool = false
  private var unread: [(id: UInt64, end: UInt64)]
  private var cursor: LogCursor = LogCursor(nextOffset: 0)
  private var words: [UInt64]
  private let secret: (UInt64, UInt64)
  private let share: KeyIndexBudget.Share
  private let reservedBytes: Int

  /// Takes up to half of the memory for passes.
  /// - Parameter secret: a new one each time, so that false matches do not repeat.
  init(_ partitions: [NamedLog], _ budget: KeyIndexBudget, secret: (UInt64, UInt64)) {
    let records: UInt64 = partitions.reduce(0) { $0 + $1.records }
    let count: Int = max(1, min(Int(records * Self.wordsOfRecord) + 1_024, budget.limit / 64))
    logs = Set(partitions.map(\.id))
    unread = partitions.map { (id: $0.id, end: $0.offsets.upperBound) }
    words = [UInt64](repeating: 0, count: count)
    self.secret = secret
    share = budget.ofPasses
    reservedBytes = budget.ofPasses.reserve(8 * count) ? 8 * count : 0
  }

  deinit { share.release(reservedBytes) }

  var needsStep: Bool { !unread.isEmpty && !hasFailed }

  /// Reads until `left` is used up. Open records count, because they may commit.
  func step<D: Disk>(_ table: LogTable, _ reader: LogReader<D>, left: inout Int)
    throws(CommitLogError)
  {
    hasFailed = true
    while left > 0, let (id, end) = unread.last {
      guard let log = table[id: id], max(cursor.nextOffset, log.offsets.lowerBound) < end else {
        unread.removeLast()
        cursor = LogCursor(nextOffset: 0)
        continue
      }
      var next: LogCursor =
        cursor.nextOffset < log.offsets.lowerBound
        ? LogCursor(nextOffset: log.offsets.lowerBound) : cursor
      var work: Int = 0
      _ = try reader.read(
        &next, of: log.parts, limit: end, maxRecords: left, maxBytes: KeyIndex.readBytes
      ) { work += add($0) }
      cursor = next
      left -= max(1, work)
    }
    hasFailed = false
  }

  func mayContain(_ key: UnsafeRawBufferPointer) -> Bool {
    let hash: KeyHash = KeyHash(key, secret: secret)
    for probe in 0..<Self.probes {
      let (word, mask): (Int, UInt64) = bit(probe, of: hash)
      if words[word] & mask == 0 { return false }
    }
    return true
  }

  /// Returns what the records count for in a step.
  private func add(_ run: RecordRun) -> Int {
    var work: Int = 0
    for record in StoredRecords(run) {
      work += record.work
      guard let (key, isTombstone) = record.keyAndKind, !isTombstone else { continue }
      let hash: KeyHash = KeyHash(key, secret: secret)
      for probe in 0..<Self.probes {
        let (word, mask): (Int, UInt64) = bit(probe, of: hash)
        words[word] |= mask
      }
    }
    return work
  }

  private func bit(_ probe: UInt64, of hash: KeyHash) -> (Int, UInt64) {
    let mixed: UInt64 = hash.low &+ probe &* hash.high
    let word: UInt64 = mixed.multipliedFullWidth(by: UInt64(words.count)).high
    return (Int(word), UInt64(1) &<< mixed)
  }
}
