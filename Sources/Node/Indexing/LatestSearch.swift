package import CommitLog
package import LogState
import Terms

/// Finds a key's latest record in a log or topic, in bounded steps. It is a value, so a step can be repeated.
///
/// 1. It takes one state of all partitions, and searches each backward for its last record with the key. All partitions count,
///    because producers use different hashes, and a key moves when its topic grows. A log without an index gets one on demand.
/// 2. Of several such records, the one that was appended last wins.
/// 3. If another partition has lost later records to retention, one of them may have replaced it, so the result is unknown.
///
/// Meanwhile, compaction may replace the key's record by one that the state does not have yet, and then index and disk forget
/// the old one. So the search begins again if a record has been removed from the offsets that it has passed. If it has found
/// nothing while retention has deleted records, it goes on with the records that were appended meanwhile.
package struct LatestSearch: Sendable {
  package struct Match: Sendable {
    package let partition: Int
    package let log: AppliedLog
    package let found: TermSearch.Match
  }

  package enum Outcome: Sendable {
    /// The next step may have to wait for the disk.
    case unfinished
    case logDeleted
    case absent
    /// The record may be a tombstone.
    case found(Match)
    /// The record is in a transaction that is open in this state. Take the next step after its end. If it commits, that record
    /// is the result: otherwise a key that every transaction writes would never get one.
    case open(Match, LogTable)
    case unknown(Match, lostIn: Int)
  }

  /// How many partitions a step searches on an event loop.
  private static let maxQuickPartitions: Int = 32

  private let terms: TermSet
  private let first: UInt64
  private let isTopic: Bool
  /// By partition, as of the start of the search. Empty before that.
  private var logs: [AppliedLog] = []
  /// For each partition that is finished, the offsets from its match to its end.
  private var passed: [Range<UInt64>] = []
  /// By partition, the offsets before which an earlier round has found nothing.
  private var cleared: [UInt64] = []
  private var running: TermSearch?
  private var matches: [Match] = []

  /// - Parameter first: the id of the log, or of a topic's first partition.
  package init(key: [UInt8], in first: UInt64, isTopic: Bool) {
    terms = TermSet([RecordTerm(.key, key)])
    self.first = first
    self.isTopic = isTopic
  }

  /// - Parameter state: returns the present state.
  @_specialize(where D == LinuxDisk)
  package mutating func step<D: Disk>(
    _ state: () -> AppliedState, _ indexes: TermIndexes<D>, _ reader: LogReader<D>, reach: Reach
  ) throws(CommitLogError) -> Outcome {
    if logs.isEmpty { logs = partitions(in: state()) }
    guard !logs.isEmpty else { return .logDeleted }
    do throws(CommitLogError) {
      guard try searchPartitions(indexes, reader, reach: reach) else { return .unfinished }
      let outcome: Outcome = try conclude(in: state(), reader, reach: reach)
      let now: AppliedState = state()
      if !isOvertaken(by: now) {
        guard matches.isEmpty, isTrimmed(by: now) else { return outcome }
        cleared = logs.map(\.offsets.upperBound)
      } else {
        cleared = []
      }
    } catch {
      let now: AppliedState = state()
      guard error != .needsStore, isTrimmed(by: now) || isOvertaken(by: now) else { throw error }
      cleared = []
    }
    (logs, passed, running, matches) = ([], [], nil, [])
    return .unfinished
  }

  private func partitions(in state: AppliedState) -> [AppliedLog] {
    guard isTopic, let log = state.logs[id: first] else { return state[first].map { [$0] } ?? [] }
    return state.logs.partitions(of: log).map {
      AppliedLog($0, history: state.history, entry: state.entry)
    }
  }

  private func offsets(of partition: Int) -> Range<UInt64> {
    let start: UInt64 = partition < cleared.count ? cleared[partition] : 0
    return (start..<UInt64.max).clamped(to: logs[partition].offsets)
  }

  /// Whether records that it had to search are deleted by now.
  private func isTrimmed(by state: AppliedState) -> Bool {
    logs.indices.contains {
      state[logs[$0].id]?.offsets.lowerBound ?? .max > offsets(of: $0).lowerBound
    }
  }

  /// Returns whether all are finished.
  private mutating func searchPartitions<D: Disk>(
    _ indexes: TermIndexes<D>, _ reader: LogReader<D>, reach: Reach
  ) throws(CommitLogError) -> Bool {
    let limit: Int = reach == .memory ? Self.maxQuickPartitions : logs.count
    for log in logs[passed.count...].prefix(limit) {
      var search: TermSearch =
        running ?? TermSearch(terms, in: offsets(of: passed.count), isBackward: true)
      search.maxRecords = 1
      search.demandsIndex = true
      guard try search.step(in: log, indexes, reader, reach: reach) != .unfinished else {
        running = search
        return false
      }
      if let found = search.matches.first {
        matches.append(Match(partition: passed.count, log: log, found: found))
      }
      passed.append(search.unsearched.upperBound..<log.offsets.upperBound)
      running = nil
    }
    return passed.count == logs.count
  }

  private func isOvertaken(by state: AppliedState) -> Bool {
    matches.contains { state[$0.log.id]?.isGone($0.found.offset) != false }
      || zip(logs, passed).contains { log, offsets in
        guard let now = state[log.id], now.history == log.history else { return true }
        let kept: Range<UInt64> = offsets.clamped(to: now.offsets)
        return now.parts.removed.count(in: kept) != log.parts.removed.count(in: kept)
      }
  }

  private func conclude<D: Disk>(in state: AppliedState, _ reader: LogReader<D>, reach: Reach)
    throws(CommitLogError) -> Outcome
  {
    guard let match = matches.first else { return .absent }
    let trimmed: [(partition: Int, log: NamedLog)] = trimmedPartitions(in: state.logs)
    let needsDisk: Bool = matches.count > 1 || trimmed.contains { $0.partition != match.partition }
    guard reach != .memory || !needsDisk else { return .unfinished }
    let latest: Match = try matches.count > 1 ? lastAppended(reader) : match
    let (id, offset): (UInt64, UInt64) = (latest.log.id, latest.found.offset)
    if id != 0, OpenOffsets(in: id, of: state.logs).producer(at: offset) != nil {
      return .open(latest, state.logs)
    }
    guard needsDisk else { return .found(latest) }
    let own: RunPlace = try reader.place(before: offset + 1, of: latest.log.parts) ?? (0, 0)
    let lossy: Int? = trimmed.first {
      $0.partition != latest.partition && Self.placeOfLoss(in: $0.log, reader) > own
    }?.partition
    return lossy.map { .unknown(latest, lostIn: $0) } ?? .found(latest)
  }

  private func lastAppended<D: Disk>(_ reader: LogReader<D>) throws(CommitLogError) -> Match {
    var (latest, place): (Match, (UInt64, UInt32)) = (matches[0], (0, 0))
    for match in matches {
      let record: Range<UInt64> = match.found.offset..<match.found.offset + 1
      guard let entry = try reader.first(of: match.log.parts, in: record, fromEntry: 0)?.entry
      else { continue }
      let number: UInt32 =
        try reader.recordCount(in: entry, before: record.upperBound, of: match.log.id) ?? 0
      if (entry, number) > place { (latest, place) = (match, (entry, number)) }
    }
    return latest
  }

  /// The partitions of a topic whose oldest records are deleted.
  private func trimmedPartitions(in table: LogTable) -> [(partition: Int, log: NamedLog)] {
    guard logs.count > 1 else { return [] }
    return logs.indices.compactMap { partition in
      table[id: logs[partition].id].flatMap { $0.offsets.lowerBound > 0 ? (partition, $0) : nil }
    }
  }

  /// The place of the log's last deleted record. Where that is unknown, the latest possible one stands for it.
  private static func placeOfLoss<D: Disk>(in log: NamedLog, _ reader: LogReader<D>) -> RunPlace {
    let known: RunPlace? =
      log.lastDeleted ?? (try? reader.local.place(before: log.offsets.lowerBound, of: log.parts))
    guard let known else { return (log.parts.lastEntry ?? 0, .max) }
    return (known.entry, known.position == 0 ? .max : known.position)
  }
}
