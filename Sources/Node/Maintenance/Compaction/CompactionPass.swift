import ClusterProtocol
import CommitLog
import LogState
import Mutants

/// One pass over one log: it maps the keys of the new records, then scans the log for the records that they supersede.
///
/// It may stop after any step. It removes a key's last record only if that is a tombstone for which an earlier pass was complete.
/// It never removes the log's last stable record: only a record moves every Kafka client to the end.
final class CompactionPass {
  enum Outcome {
    case goesOn
    case found(CompactionResult.Finding)
    /// Nothing was removed. All vectors together would have to be this small.
    case tooLarge(fitsAt: Int)
  }

  private enum Phase {
    case mapping
    /// A scan that only finds out how large the vector gets: `peak` is its largest size so far, `before` its first.
    case measuring(DeletionVector, before: Int, peak: Int)
    case removing
  }

  /// A high estimate of the encoded size of one run.
  private static let bytesOfRun: Int = 8

  let id: UInt64
  let settings: LogSettings
  /// Whether the pass has left out new records for lack of memory.
  private(set) var isPartial: Bool = false
  private var new: Range<UInt64>
  /// The tombstones before this offset have had their time.
  private var expiredEnd: UInt64
  /// Those with these keys stay nevertheless.
  private let topicKeys: TopicKeys?
  private var letters: SparedLetters
  private let index: KeyIndex
  private let limits: CompactionSettings
  private var phase: Phase = .mapping
  private var cursor: LogCursor = LogCursor(nextOffset: 0)
  private var scanStart: UInt64 = 0
  private var scanEnd: UInt64 = 0
  /// The tombstones from here on get a mark.
  private var firstUnmarked: UInt64 = 0
  /// If the pass maps marked tombstones again, the end of the last mark. Released letters may lie before it.
  private var repeatedEnd: UInt64 = 0
  private var tombstoneEnd: UInt64 = 0
  private var keepsExpired: Bool = false

  init(
    of log: NamedLog, new: Range<UInt64>, expiredEnd: UInt64, except topicKeys: TopicKeys?,
    sparing letters: DeletionVector, _ index: KeyIndex,
    _ limits: CompactionSettings
  ) {
    (id, settings) = (log.id, log.settings)
    self.topicKeys = topicKeys
    self.letters = SparedLetters(letters, log.compaction, secret: limits.hashKey)
    (self.new, self.expiredEnd, self.index, self.limits) = (
      new, expiredEnd, index, limits
    )
  }

  /// Goes on until `left` is used up, or a phase ends.
  /// - Parameter vectorBytes: the size of the vectors of all logs, with what open transactions may add.
  func step<D: Disk>(_ log: NamedLog, _ reader: LogReader<D>, left: inout Int, vectorBytes: Int)
    throws(CommitLogError) -> Outcome
  {
    switch phase {
    case .mapping:
      let before: Int = index.work
      let progress: KeyIndex.Progress = try index.update(
        from: reader, of: log.parts, in: new.clamped(to: log.offsets), maxRecords: left)
      left -= index.work - before
      if progress != .behind { endMapping(log, vectorBytes: vectorBytes) }
    case .measuring(var vector, let before, var peak):
      vector.add(DeletionVector(try scan(log, reader, left: &left)), in: log.offsets)
      peak = max(peak, vector.encodedBytes)
      phase = .measuring(vector, before: before, peak: peak)
      guard cursor.nextOffset >= scanEnd else { break }
      var fitsAt: Int = peak > before ? limits.deletionVectorBytes - (peak - before) : .max
      if vector.encodedBytes > before {
        fitsAt = min(fitsAt, limits.restingVectorBytes - (vector.encodedBytes - before))
      }
      guard vectorBytes <= fitsAt else { return .tooLarge(fitsAt: fitsAt) }
      (phase, cursor) = (.removing, LogCursor(nextOffset: scanStart))
    case .removing:
      let runs: [DeletionVector.Run] = try scan(log, reader, left: &left)
      var finding: CompactionResult.Finding = CompactionResult.Finding(log: id, settings: settings)
      (finding.removed, finding.records) = (DeletionVector(runs), runs)
      guard cursor.nextOffset >= scanEnd else { return runs.isEmpty ? .goesOn : .found(finding) }
      var state: CompactionState = log.compaction
      state.offset = new.upperBound
      state.bytes = try reader.appendedBytes(before: new.upperBound, of: log)
      letters.store(in: &state)
      state.tombstones.removeAll { $0.end <= expiredEnd }
      // Only a mark brings a pass back to the tombstones that stay. Any later one will do.
      if keepsExpired, state.tombstones.isEmpty { tombstoneEnd = max(tombstoneEnd, expiredEnd) }
      (finding.state, finding.tombstoneEnd) = (state, tombstoneEnd)
      return .found(finding)
    }
    return .goesOn
  }

  private func endMapping(_ log: NamedLog, vectorBytes: Int) {
    isPartial = index.end < new.upperBound
    new = new.lowerBound..<min(index.end, new.upperBound)
    // A tombstone that is not mapped again may hide a released letter.
    expiredEnd = min(expiredEnd, new.upperBound)
    scanEnd = index.keys > 0 ? new.upperBound : expiredEnd
    if let mark = log.compaction.tombstones.last, mark.end > new.lowerBound {
      repeatedEnd = mark.end
    }
    firstUnmarked = max(new.lowerBound, repeatedEnd)
    // The record that was the last one may be a tombstone that has outlived its mark.
    if log.compaction.tombstones.isEmpty, !new.isEmpty {
      firstUnmarked = max(1, log.removed.endOfKept(before: new.lowerBound)) - 1
      if scanEnd == 0 { (scanStart, scanEnd) = (firstUnmarked, new.lowerBound) }
    }
    cursor = LogCursor(nextOffset: scanStart)
    let records: UInt64 = log.removed.keptCount(in: (0..<scanEnd).clamped(to: log.offsets))
    // A record that stays lies between any two runs.
    let staying: UInt64 = records - min(records, index.superseded) + letters.waiting.count
    let runs = Int(min(records / 2, staying)) + 2
    let size: Int = log.removed.encodedBytes
    let fits: Bool = vectorBytes + runs * Self.bytesOfRun <= limits.restingVectorBytes
    phase = fits ? .removing : .measuring(log.removed, before: size, peak: size)
  }

  /// The next records to remove.
  private func scan<D: Disk>(_ log: NamedLog, _ reader: LogReader<D>, left: inout Int)
    throws(CommitLogError) -> [DeletionVector.Run]
  {
    var next: LogCursor =
      cursor.nextOffset < log.offsets.lowerBound
      ? LogCursor(nextOffset: log.offsets.lowerBound) : cursor
    var runs: [DeletionVector.Run] = []
    let keptEnd: UInt64 = log.removed.endOfKept(before: log.stableEnd)
    while left > 0, next.nextOffset < scanEnd {
      var work: Int = 0
      _ = try reader.readSized(
        &next, of: log.parts, limit: scanEnd, maxRecords: left, maxBytes: KeyIndex.readBytes
      ) { record, bytes in
        work += record.work
        if removes(record, isLast: record.offset + 1 == keptEnd) {
          runs.append(DeletionVector.Run(record.offset..<record.offset + 1, bytes: bytes))
        }
      }
      left -= max(1, work)
    }
    cursor = next
    return runs
  }

  private func removes(_ record: StoredRecords.Element, isLast: Bool) -> Bool {
    guard let (key, isTombstone) = record.keyAndKind else { return false }
    if Mutant.tombstoneFirst.isOn { return isTombstone }
    let isSuperseded: Bool = index.lastOffset(ofBytes: key) ?? 0 > record.offset
    let hasExpired: Bool = isTombstone && record.offset < expiredEnd && !isLast
    if isTombstone, !isSuperseded, record.offset >= firstUnmarked {
      tombstoneEnd = record.offset + 1
    }
    guard !letters.keeps(record.offset, key: key, isObsolete: isSuperseded || hasExpired) else {
      return false
    }
    if isSuperseded {
      if record.offset < repeatedEnd { letters.keepTombstone(of: key) }
      return true
    }
    guard hasExpired else { return false }
    guard !letters.mayHave(key) else {
      if repeatedEnd > 0 { keepsExpired = true }
      return false
    }
    guard topicKeys?.mayContain(key) == true else { return true }
    keepsExpired = true
    return false
  }
}
