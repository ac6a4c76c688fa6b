import Terms
import CommitLog
import GroupCoordinator
import LogOperations
import Replication
import LogState

/// The records that a group has not handled: all from its highest position on, and before that, those of the slots that are behind.
///
/// Only a record's key says which slot it has. So the oldest records between the positions are read, and if there are more, the
/// slots are taken to have the same shares of those. An estimate is never 0, because 0 means that the group is done.
///
/// If the group has a filter, only a record's tags say whether it counts at all. Then the sample goes on up to the source's end.
struct GroupLag {
  /// Limits of the sample. Lists and metrics take one for each group whose slots are apart.
  private static let maxRecords = 2_048
  private static let maxBytes = 1 << 20
  private static let maxReads = 256

  private(set) var records: UInt64
  /// The timestamp of the first record; 0 without one.
  private(set) var oldest: UInt64
  private(set) var isEstimate: Bool = false
  private var sampled: [SourceLookup.Found] = []
  /// Which part of the records between the positions that were not sampled is taken to be unhandled.
  private var share: Double = 1

  /// - Parameter positions: of each slot.
  /// - Parameter effort: multiplies the limits of the sample.
  init(of positions: [UInt64], in lookup: SourceLookup, effort: Int = 1) throws(CommitLogError) {
    let (lowest, highest) = (positions.min() ?? 0, min(lookup.end, positions.max() ?? 0))
    (records, oldest) = try lookup.backlog(from: lowest)
    guard records > 0 else { return }
    guard lookup.source.filter.isEmpty else {
      try countMatches(from: positions, in: lookup, effort)
      return
    }
    guard lowest < highest else { return }
    let ahead = try lookup.backlog(from: highest)
    guard records > ahead.records else { return }

    let between = records - ahead.records
    let (sample, next) = try Self.sample(lowest..<highest, of: between, in: lookup, effort)
    isEstimate = UInt64(sample.count) < between && next < highest
    guard !sample.isEmpty else { return }
    (sampled, share) = (sample, 0)
    let waiting = sample.filter { $0.position >= positions[Int($0.slot)] }
    let unread = between - min(between, UInt64(sample.count))
    records = ahead.records + UInt64(waiting.count)
    oldest = try waiting.first.map(lookup.waitingSince) ?? (unread > 0 ? oldest : ahead.oldest)
    guard isEstimate else { return }

    let distances = sample.reduce(0.0) { sum, found in
      sum + Double(highest - min(highest, max(next, positions[Int(found.slot)])))
    }
    share = distances / Double(highest - next) / Double(sample.count)
    records += max(1, UInt64(share * Double(unread)))
  }

  /// - Precondition: `records` counts all from the lowest position on.
  private mutating func countMatches(
    from positions: [UInt64], in lookup: SourceLookup, _ effort: Int
  )
    throws(CommitLogError)
  {
    let (sample, next): ([SourceLookup.Found], UInt64) = try Self.sample(
      (positions.min() ?? 0)..<lookup.end, of: .max, in: lookup, effort)
    let waiting: [SourceLookup.Found] = sample.filter { $0.position >= positions[Int($0.slot)] }
    let rest: (records: UInt64, oldest: UInt64) = try lookup.backlog(from: next)
    let passed: UInt64 = records - min(records, rest.records)
    sampled = sample
    isEstimate = rest.records > 0
    share = isEstimate ? Double(waiting.count) / Double(max(1, passed)) : 0
    records =
      UInt64(waiting.count) + (isEstimate ? max(1, UInt64(share * Double(rest.records))) : 0)
    oldest = try waiting.first.map(lookup.waitingSince) ?? rest.oldest
  }

  /// The lag in each of `logs`, from one sample.
  static func byLog(_ logs: [LogHandle], of positions: [UInt64], in lookup: SourceLookup)
    throws(CommitLogError) -> [UInt64]
  {
    let whole = try GroupLag(of: positions, in: lookup)
    guard lookup.source.log == nil, whole.records > 0 else {
      return logs.map { _ in whole.records }
    }
    let all: [UInt64] = try backlogs(of: logs, from: positions.min() ?? 0, in: lookup)
    let highest: UInt64 = lookup.source.filter.isEmpty ? positions.max() ?? 0 : lookup.end
    let ahead: [UInt64] = try backlogs(of: logs, from: highest, in: lookup)
    let samples: [String: [SourceLookup.Found]] = Dictionary(grouping: whole.sampled, by: \.log)
    return logs.indices.map { (place: Int) -> UInt64 in
      let sample: [SourceLookup.Found] = samples[logs[place].name] ?? []
      let waiting: Int = sample.count { $0.position >= positions[Int($0.slot)] }
      let unseen: UInt64 = all[place] - min(all[place], ahead[place] + UInt64(sample.count))
      let estimate: Double = (whole.share * Double(unseen)).rounded(.up)
      return ahead[place] + UInt64(waiting) + UInt64(estimate)
    }
  }

  /// How many records each log has from a position in several logs on.
  private static func backlogs(of logs: [LogHandle], from position: UInt64, in lookup: SourceLookup)
    throws(CommitLogError) -> [UInt64]
  {
    guard position < lookup.end else { return logs.map { _ in 0 } }
    var inEntry: [String: UInt64] = [:]
    try lookup.forEachRun(from: position) { log, run, _ in
      inEntry[log.name, default: 0] += UInt64(run.count)
    }
    return try logs.map { (log: LogHandle) throws(CommitLogError) -> UInt64 in
      let entry: UInt64 = GroupPosition.index(position) + 1
      let next: UInt64? = try log.first(fromEntry: entry, reach: lookup.reach)?.offset
      let start: UInt64 = lookup.source.startOffsets[log.id] ?? 0
      return inEntry[log.name, default: 0]
        + log.recordCount(from: max(start, next ?? log.offsets.upperBound))
    }
  }

  /// The first of the `count` records in a range, and the position after them.
  private static func sample(
    _ range: Range<UInt64>, of count: UInt64, in lookup: SourceLookup, _ effort: Int
  ) throws(CommitLogError) -> (records: [SourceLookup.Found], next: UInt64) {
    let wanted = Int(min(count, UInt64(effort * maxRecords)))
    var (sample, bytes) = ([SourceLookup.Found](), 0)
    var next = max(range.lowerBound, try lookup.start())
    let skip = lookup.skipping()
    let isFiltered: Bool = !lookup.source.filter.isEmpty
    for _ in 0..<effort * maxReads {
      guard next < range.upperBound, sample.count < wanted, bytes < effort * maxBytes else { break }
      let limit = wanted - sample.count
      // A filter may leave nothing of a read, and the bytes of others do not count below.
      let (found, after) = try lookup.records(
        from: next, limit: limit, maxBytes: isFiltered ? 64 << 10 : maxBytes,
        includesOpen: isFiltered)
      next = found.count < limit ? try skip(after) : found[limit - 1].position + 1
      sample += found.prefix(limit).filter { $0.position < range.upperBound }
      bytes += found.reduce(0) { $0 + $1.letter(to: "").bytes }
    }
    return (sample, next)
  }
}
