import ClusterProtocol
import CommitLog
import Jobs
import LogState
import Mutants
import Raft

/// How far the leader has read a queue's two logs, and which scans come next. What a scan has not reached is unknown.
struct QueueScanner {
  /// Each has its own place in the logs, and at most one scan at a time.
  enum Lane: CaseIterable {
    /// The notes, and the jobs with an id or a delay. Only this lane sees all uses of an id in their order.
    case all
    /// The plain jobs. They need not wait for a scan of all others, and a backlog of them takes no memory.
    case plain
    /// While `all` reads from the bucket: the retries, and the delayed jobs without an id, that are on this disk.
    case local
    /// Plain jobs that `plain` has passed, because the bucket was out of reach.
    case skipped
    /// A job that could not be read for its worker.
    case probe
  }

  /// A place in each of the logs.
  private struct Cursors {
    var jobs: LogCursor
    var notes: LogCursor

    init(at mark: QueueMark) {
      jobs = LogCursor(nextOffset: mark.jobs)
      notes = LogCursor(nextOffset: mark.notes)
    }

    var mark: QueueMark { QueueMark(jobs: jobs.nextOffset, notes: notes.nextOffset) }
  }

  private static let pauseAfterFailure: UInt64 = 200_000_000

  private var all = Cursors(at: QueueMark(jobs: 0, notes: 0))
  private var plain: LogCursor
  private var local: (start: QueueMark, next: Cursors)?
  private var skipped: (next: LogCursor, end: UInt64)?
  private var probed: UInt64?
  /// The jobs before this offset are evicted, and the bucket is out of reach.
  private(set) var unreadableEnd: UInt64 = 0
  private var running: [Lane: QueueScan] = [:]
  /// The lanes whose last scan was of no use.
  private var setbacks: [Lane: (retry: Instant, failure: CommitLogError?)] = [:]
  /// Earlier plain jobs have been leased, or are found by the lane `all`.
  private let plainStart: UInt64
  /// As in `QueueLimits`.
  private let scanRecords: Int

  init(_ log: NamedLog, _ state: QueueState, scanRecords: Int) {
    self.scanRecords = scanRecords
    plainStart = state.plainFrom
    plain = LogCursor(nextOffset: Mutant.newLeaderSkipsJobs.isOn ? log.stableEnd : state.plainFrom)
  }

  var plainEnd: UInt64 { plain.nextOffset }
  var hasSkippedJobs: Bool { skipped != nil }
  /// Why some jobs cannot be read.
  var failure: CommitLogError? { Lane.allCases.lazy.compactMap { setbacks[$0]?.failure }.first }
  /// With fewer plain jobs in memory, more are read. By default, they fill two of the largest batches.
  private var plainAhead: Int { max(1, scanRecords / 8) }

  /// What the lane `local` has read.
  var readAhead: (jobs: Range<UInt64>, notes: Range<UInt64>) {
    guard let (start, next) = local else { return (0..<0, 0..<0) }
    return (start.jobs..<next.mark.jobs, start.notes..<next.mark.notes)
  }

  /// When a failed scan is tried again.
  func nextRetry(after now: Instant) -> Instant {
    setbacks.values.reduce(.never) { $1.retry > now ? min($0, $1.retry) : $0 }
  }

  mutating func probe(_ offset: UInt64) { probed = offset }

  /// Begins the scans that are needed. They are not begun again before `finish`.
  /// - Parameter plainCount: how many plain jobs the index has.
  mutating func begin(_ source: QueueScan.Source, plainCount: Int, at now: Instant) -> [QueueScan] {
    func isFree(_ lane: Lane) -> Bool {
      running[lane] == nil && setbacks[lane]?.retry ?? now <= now
    }
    let end: QueueMark = source.end
    let wantsAll: Bool = isFree(.all) && !all.mark.covers(end)
    let wantsPlain: Bool = isFree(.plain) && plainCount < plainAhead && plainEnd < end.jobs
    let isShared: Bool =
      wantsPlain && wantsAll && local == nil && plainEnd == all.mark.jobs
      && end.notes - all.mark.notes <= UInt64(plainAhead)
    var new: [QueueScan] = []
    func add(_ lane: Lane, jobs: LogCursor, notes: LogCursor? = nil, upTo limit: UInt64 = .max) {
      let scan = QueueScan(
        source, jobs: jobs, upTo: limit, notes: notes, takesPlain: notes == nil || isShared,
        plainStart: plainStart, maxRecords: notes == nil ? scanRecords / 4 : scanRecords,
        stopsAtBucket: lane == .all && local == nil)
      running[lane] = scan
      new.append(scan)
    }
    if wantsPlain, !isShared { add(.plain, jobs: plain) }
    if wantsAll { add(.all, jobs: all.jobs, notes: all.notes) }
    if isShared { running[.plain] = running[.all] }
    if let next = local?.next, isFree(.local), !next.mark.covers(end) {
      add(.local, jobs: next.jobs, notes: next.notes)
    }
    if let skipped, isFree(.skipped) { add(.skipped, jobs: skipped.next, upTo: skipped.end) }
    if let probed, isFree(.probe) {
      add(.probe, jobs: LogCursor(nextOffset: probed), upTo: probed + 1)
    }
    return new
  }

  /// Returns the lanes that the scan has moved forward; nil if it is not one of these.
  /// - Parameter plainCount: as for `begin`.
  mutating func finish(_ scan: QueueScan, plainCount: Int, at now: Instant) -> [Lane]? {
    let lanes: [Lane] = Lane.allCases.filter { running[$0] === scan }
    guard !lanes.isEmpty else { return nil }
    for lane in lanes { running[lane] = nil }
    guard scan.isUsable else {
      for lane in lanes { setbacks[lane] = (now + Self.pauseAfterFailure, scan.failure) }
      if lanes == [.probe] { unreadableEnd = scan.hasMetOutage ? scan.localStart?.jobs ?? 0 : 0 }
      // With no plain job in memory, the next entry stores the new `plainFrom`, so a later leader knows the skipped ones, too.
      if lanes == [.plain], plainCount == 0, skipped == nil, let start = scan.localStart?.jobs,
        start > plainEnd
      {
        skipped = (plain, start)
        setbacks[.skipped] = setbacks.removeValue(forKey: .plain)
        plain = LogCursor(nextOffset: start)
      }
      return []
    }
    for lane in lanes {
      setbacks[lane] = nil
      advance(lane, by: scan)
    }
    return lanes
  }

  /// Ends the lane `local` once the index has all that it has read from the lane `all`, too.
  mutating func judged(through mark: QueueMark) {
    guard let next = local?.next, mark.covers(next.mark) else { return }
    local = nil
    running[.local] = nil
    setbacks[.local] = nil
  }

  private mutating func advance(_ lane: Lane, by scan: QueueScan) {
    let jobs: LogCursor = scan.jobPass.cursor
    switch lane {
    case .plain: plain = jobs
    case .skipped: skipped = skipped.flatMap { jobs.nextOffset < $0.end ? (jobs, $0.end) : nil }
    case .probe:
      if probed == scan.jobPass.offsets.lowerBound { probed = nil }
      unreadableEnd = 0
    case .local:
      local?.next.jobs = jobs
      if let notes = scan.notePass?.cursor { local?.next.notes = notes }
    case .all:
      all.jobs = jobs
      if let notes = scan.notePass?.cursor { all.notes = notes }
      guard let start = scan.localStart, local == nil else { return }
      local = (start, Cursors(at: start))
    }
  }
}

/// An offset in each of a queue's two logs.
struct QueueMark {
  let jobs: UInt64
  let notes: UInt64

  func covers(_ other: QueueMark) -> Bool { jobs >= other.jobs && notes >= other.notes }
}
