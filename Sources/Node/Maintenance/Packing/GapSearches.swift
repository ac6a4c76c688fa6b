import CommitLog
import LogState
import Synchronization

/// The searches for the records in a missing pack that need the bucket: a log's last record before the pack may be evicted.
/// Packing must not wait for the bucket, so it asks, and a `BucketJob` answers.
final class GapSearches<D: Disk>: Sendable {
  private struct State {
    var gap: ClosedRange<UInt64>?
    /// The logs for the next job.
    var pending: [NamedLog] = []
    /// By the id of a log: its offsets in the pack.
    var found: [UInt64: Range<UInt64>] = [:]
    /// Of the last job's first search that has failed.
    var failure: CommitLogError?
    /// The id of the log that has last kept a gap open.
    var lackingLog: UInt64?
  }

  /// Limits how long a job keeps eviction waiting.
  private static var maxPending: Int { 64 }

  private let engine: LogEngine<D>
  private let state: Mutex<State> = Mutex(State())

  init(_ engine: LogEngine<D>) { self.engine = engine }

  /// Nil if it is certain that a missing pack has no live records. For the thread that packs.
  func content(ofGap gap: ClosedRange<UInt64>, _ liveness: Liveness) -> GapContent? {
    let known: State = state.withLock {
      if $0.gap != gap { $0 = State(gap: gap, lackingLog: $0.lackingLog) }
      return $0
    }
    let reader = LogReader<D>(engine, reach: .disk)
    var pending: [NamedLog] = []
    var doubt: CommitLogError?
    defer { state.withLock { [pending] in $0.pending = pending } }
    func lost(of log: NamedLog) -> LostRecords? {
      let start: UInt64 = log.removed.firstKept(from: log.offsets.lowerBound)
      var offsets: Range<UInt64>
      var isFromJob: Bool = false
      do throws(CommitLogError) {
        offsets = try reader.offsets(of: log.parts, from: start, inGap: gap)
      } catch {
        guard let found = known.found[log.id] else {
          if error == .needsStore { pending.append(log) }
          doubt = doubt ?? (error == .needsStore ? known.failure ?? error : error)
          return nil
        }
        (offsets, isFromJob) = (found, true)
      }
      let first: UInt64 = log.removed.firstKept(from: max(start, offsets.lowerBound))
      guard first < offsets.upperBound else { return nil }
      // The answer changes if an object is put back, or a damaged pack is repaired.
      if isFromJob { pending.append(log) }
      offsets = first..<offsets.upperBound
      state.withLock { $0.lackingLog = log.id }
      return LostRecords(
        log: liveness.logs.shownName(of: log), start: start, offsets: offsets,
        end: offsets.upperBound,
        kind: log.isNotes ? .notesOfJobs : log.isQueue ? .jobs : .records)
    }
    let last: NamedLog? = known.lackingLog.flatMap { liveness.logs[id: $0] }
    if let records = last.flatMap(lost) { return .lost(records) }
    for log in liveness.logs.all where log.id != last?.id {
      if let records = lost(of: log) { return .lost(records) }
      guard pending.count < Self.maxPending else { break }
    }
    return lostOfDefault(inGap: gap, liveness).map(GapContent.lost) ?? doubt.map(GapContent.unknown)
  }

  private func lostOfDefault(inGap gap: ClosedRange<UInt64>, _ liveness: Liveness) -> LostRecords? {
    let (offsets, start): (Range<UInt64>, UInt64) = (
      engine.defaultOffsets(inGap: gap), liveness.offsets.lowerBound
    )
    // As in `Liveness`, the default log's last deleted record counts, too, unless nothing precedes the gap.
    let end: UInt64 = offsets.upperBound + (gap.lowerBound > 1 ? 1 : 0)
    guard !offsets.isEmpty, end > start else { return nil }
    return LostRecords(
      log: LogLabel.default.name, start: start,
      offsets: max(start, offsets.lowerBound)..<offsets.upperBound, end: end)
  }

  /// Makes the pending searches. Waits for the bucket.
  func searchBucket() {
    let asked: State = state.withLock { $0 }
    guard let gap = asked.gap, !asked.pending.isEmpty else { return }
    let reader = LogReader<D>(engine, reach: .bucket)
    var found: [UInt64: Range<UInt64>] = [:]
    var failure: CommitLogError?
    do throws(CommitLogError) {
      for log in asked.pending {
        found[log.id] = try reader.offsets(of: log.parts, from: log.offsets.lowerBound, inGap: gap)
      }
    } catch {
      // In an outage, each further search would wait as long.
      failure = error
    }
    state.withLock { [found, failure] searches in
      guard searches.gap == gap else { return }
      searches.found.merge(found) { $1 }
      (searches.pending, searches.failure) = ([], failure)
    }
  }
}
