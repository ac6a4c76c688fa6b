package import ClusterProtocol
package import CommitLog
import LogState
import Synchronization

/// Finds where logs have to start, and which entries they no longer need. Any thread.
package final class LogStarts<D: Disk>: Sendable {
  let engine: LogEngine<D>
  private let deferredRun: Mutex<RetentionRun?> = Mutex(nil)
  /// By the id of a log: the entry from which groups of several logs hold it, and its first offset from there on.
  private let groupHolds: Mutex<[UInt64: (index: UInt64, offset: UInt64)]> = Mutex([:])

  /// The last result of `defaultOffset`.
  private let firstYoung: Mutex<(time: UInt64, offset: UInt64)> = Mutex((0, 0))

  init(_ engine: LogEngine<D>) { self.engine = engine }

  /// The starts that the leader has to move. A run leaves out the logs that need the bucket; a `BucketJob` repeats it for those.
  func find(_ run: RetentionRun) throws(CommitLogError) -> RetentionResult {
    let search = StartSearch(run, self, reach: run.deferred == nil ? .disk : .bucket)
    defer {
      var rest: RetentionRun = run
      rest.deferred = search.unknown
      if !search.unknown.isEmpty { deferredRun.withLock { [rest] in $0 = rest } }
    }
    return try search.result()
  }

  func takeDeferredRun() -> RetentionRun? { deferredRun.withLock { $0.take() } }

  /// The argument of `Command.moveStart` that makes `offset` the default log's first offset.
  package func logStart(at offset: UInt64, applied: UInt64) -> LogStart {
    // If the record's entry is unknown, the log still starts at `offset`, but this command removes no segments.
    let index: UInt64 = (try? engine.lastIndex(before: offset, reach: .disk)) ?? 0
    return LogStart(offset: offset, index: min(index, applied), cause: .request)
  }

  /// The last entry that is certainly older than `age` nanoseconds: this server has had it for that long, or had it
  /// at its start and has not written to its segment for that long. An entry's own time is not enough, because a slow clock
  /// may have set it. An age of 0 is no limit, so no entry is older.
  func lastIndex(olderThan age: UInt64, _ run: RetentionRun) throws(CommitLogError) -> UInt64 {
    guard age > 0 else { return 0 }
    let index = run.ages.lastIndex(olderThan: age, at: run.began)
    guard index == 0, let now = run.now.map({ min($0, run.wallClock) }), now > age else {
      return index
    }
    let last = try engine.lastIndex(writtenBefore: now - age)
    if run.mayLackRecords, last < engine.firstIndex {
      // No segment is that old, which says nothing about missing entries. Their checkpoint was written after them.
      guard (try? engine.checkpoints[last].modificationTime()) ?? .max < now - age else { return 0 }
    }
    return min(run.ages.lastAtStart, last)
  }

  /// An offset before which the default log's records have a log time before `time`.
  func defaultOffset(from time: UInt64, reach: Reach) throws(CommitLogError) -> UInt64 {
    if case let known = firstYoung.withLock({ $0 }), known.time == time { return known.offset }
    do throws(CommitLogError) {
      let offset: UInt64 = try engine.endOfRecords(appendedBefore: time, reach: reach)
      firstYoung.withLock { $0 = (time, offset) }
      return offset
    } catch {
      // Damage, or a bucket that fails, must not keep whole files from expiring.
      guard error == .needsStore else { return 0 }
      throw error
    }
  }

  /// The last entry that no log needs, nor any entry before it.
  func lastUnneeded(_ run: RetentionRun) throws(CommitLogError) -> UInt64 {
    min(try lastUnneededByDefault(run), run.logs.lastUnneeded)
  }

  private func lastUnneededByDefault(_ run: RetentionRun) throws(CommitLogError) -> UInt64 {
    let start = max(run.start.offset, engine.firstOffset)
    guard start < run.end else { return run.applied }
    do throws(CommitLogError) {
      return min(run.applied, try engine.lastIndex(before: start, reach: .disk))
    } catch {
      // The record is evicted, or in a pack that is missing or damaged. So it precedes all segments.
      guard error.isRemote || !engine.packFaults.isEmpty && error.damagedSegment == nil else {
        throw error
      }
      return 0
    }
  }

  /// - Parameter log: nil for the default log.
  /// - Returns: why the hold cannot be looked up. It then covers the whole log.
  @discardableResult
  func addGroupHold(on log: NamedLog?, to run: inout RetentionRun, _ reader: LogReader<D>)
    -> CommitLogError?
  {
    let index = run.basis.groups.firstEntry(of: log?.name ?? GroupSource.defaultLog)
    guard index != .max else { return nil }
    let offsets = log?.offsets ?? min(run.start.offset, run.end)..<run.end
    let id: UInt64 = log?.id ?? 0
    do throws(CommitLogError) {
      let offset: UInt64 = try firstHeld(of: log, in: offsets, fromEntry: index, reader)
      run.firstNeeded[id] = min(offset, run.firstNeeded[id] ?? .max)
      return nil
    } catch {
      run.firstNeeded[id] = 0
      return error
    }
  }

  /// Committed records keep their entries, so a log is searched only when its groups have moved.
  private func firstHeld(
    of log: NamedLog?, in offsets: Range<UInt64>, fromEntry index: UInt64, _ reader: LogReader<D>
  )
    throws(CommitLogError) -> UInt64
  {
    let id = log?.id ?? 0
    if let known = groupHolds.withLock({ $0[id] }), known.index == index {
      return max(offsets.lowerBound, known.offset)
    }
    let offset: UInt64 = try reader.firstOffset(
      ofNamed: log, in: offsets, fromEntry: index)
    // The search passes records that this server still lacks.
    guard
      log?.start.index ?? .max >= engine.firstKeptIndex
        || log?.removed.contains(offsets.lowerBound) == true && engine.lastPacked > 0,
      log != nil || engine.offsets.lowerBound <= offsets.lowerBound
    else { return offset }
    groupHolds.withLock {
      if $0.count > 2 * LogTable.limit { $0 = [:] }
      $0[id] = (index, offset)
    }
    return offset
  }
}
