import ClusterProtocol
import CommitLog
import DiskPlanner
import LogState
import Raft

/// Gives each log that is due one pass, in steps. Small logs share a step.
final class CompactionRound: @unchecked Sendable {
  // Safe: only steps use the variables, and one runs at a time.

  /// A step looks at so many logs at most.
  private static let maxLogs: Int = 512

  /// The state when the round began.
  let retention: RetentionRun
  private let groups: GroupTable
  private let pressure: CleaningPressure
  private let settings: CompactionSettings
  private let budget: KeyIndexBudget
  private var delays: CompactionDelays
  /// Made by the first step, like the next one, and so not on Raft's loop.
  private lazy var planner: CompactionPlanner = CompactionPlanner(
    retention, groups, settings, pressure)
  private lazy var waiting: ArraySlice<UInt64> = retention.logs.idsAwaitingCompaction {
    mayBeDue($0)
  }[...]
  private var pass: CompactionPass?
  /// Of the last topic with several partitions and expired tombstones.
  private var topicKeys: TopicKeys?
  /// The log whose pass waits for `topicKeys`.
  private var postponed: UInt64?
  /// Lowered when a read from the bucket has failed, so that each further log does not wait for a timeout.
  private var reach: Reach = .bucket

  init(
    _ retention: RetentionRun, _ groups: GroupTable, _ pressure: CleaningPressure,
    _ settings: CompactionSettings,
    _ budget: KeyIndexBudget, _ delays: CompactionDelays
  ) {
    (self.retention, self.groups, self.pressure) = (retention, groups, pressure)
    (self.settings, self.budget, self.delays) = (settings, budget, delays)
  }

  func step<D: Disk>(_ run: CompactionRun, _ starts: LogStarts<D>) -> CompactionResult {
    var result: CompactionResult = CompactionResult()
    var (left, vectorBytes): (Int, Int) = (run.maxRecords, run.logs.reservedVectorBytes)
    let reader: LogReader<D> = LogReader(starts.engine, reach: reach)
    if let id = pass?.id, run.rejected.contains(id) || run.logs[id: id]?.settings != pass?.settings
    {
      pass = nil
    }
    while left > 0, let id = pass?.id ?? postponed.take() ?? waiting.popFirst() {
      guard let log = run.logs[id: id], log.compacts else { continue }
      do throws(CommitLogError) {
        guard let outcome = try pass?.step(log, reader, left: &left, vectorBytes: vectorBytes)
        else {
          left -= max(1, settings.stepRecords / Self.maxLogs)
          // A log that needs several passes would never reach its end if each released letter made it start over.
          if delays.unfinished.remove(id) == nil, planner.hasReleasedLetters(log) {
            result.findings.append(try reopening(log, reader))
          } else {
            try begin(log, in: run, starts, reader, left: &left)
          }
          continue
        }
        switch outcome {
        case .goesOn: continue
        case .tooLarge(let fitsAt):
          delays.backOff(log, first: settings.quietTime, fitsAt: fitsAt, at: run.began)
        case .found(let finding):
          result.findings.append(finding)
          vectorBytes += finding.removed.encodedBytes
          guard finding.state != nil else { continue }
          if pass?.isPartial == true { delays.unfinished.insert(id) }
          delays.noteMark(end: finding.tombstoneEnd, of: log, settings)
          delays.pause(log, until: run.began + (pass?.isPartial == true ? 0 : pause(for: log)))
        }
      } catch {
        if error != .needsStore {
          result.failures.append((log.name, error))
          delays.backOff(log, first: settings.quietTime / 8, at: run.began)
          if error.isRemote { (reach, left) = (.disk, 0) }
        }
      }
      pass = nil
    }
    guard pass == nil, postponed == nil, waiting.isEmpty else { return result }
    delays.finish(run.logs)
    (result.delays, result.holds) = (delays, planner.holds)
    return result
  }

  private func mayBeDue(_ log: NamedLog) -> Bool {
    let waits: Bool = delays.holdsBack(
      log, vectorBytes: retention.logs.reservedVectorBytes, at: retention.began)
    return (!waits || retention.bytesToRelease > 0) && planner.mayBeDue(log)
  }

  private func reopening<D: Disk>(_ log: NamedLog, _ reader: LogReader<D>) throws(CommitLogError)
    -> CompactionResult.Finding
  {
    var finding: CompactionResult.Finding = .init(log: log.id, settings: log.settings)
    finding.state = log.compaction.reopened(
      bytes: try reader.appendedBytes(before: log.compaction.sparedStart, of: log))
    return finding
  }

  private func begin<D: Disk>(
    _ log: NamedLog, in run: CompactionRun, _ starts: LogStarts<D>, _ reader: LogReader<D>,
    left: inout Int
  ) throws(CommitLogError) {
    let period: UInt64 = delays.recheckPeriod(of: log)
    guard var plan = try planner.plan(log, recheckPeriod: period, starts, reader) else {
      return delays.pause(log, until: retention.began + pause(for: log))
    }
    if topicKeys?.logs.contains(log.id) == false { topicKeys = nil }
    if plan.expiredEnd > 0, log.partitions > 1 {
      let secret: (UInt64, UInt64) = (settings.hashKey.0, settings.hashKey.1 ^ retention.applied)
      let keys: TopicKeys =
        topicKeys ?? TopicKeys(run.logs.partitions(of: log), budget, secret: secret)
      topicKeys = keys
      if keys.needsStep {
        postponed = log.id
        // Lack of space can shorten a step to less than the look at a log costs. But reading keys needs no space.
        let withheld: Int = settings.stepRecords - run.maxRecords
        left += withheld
        defer { left -= withheld }
        return try keys.step(run.logs, reader, left: &left)
      }
      // An unreadable partition keeps the tombstones of the others, but not their superseded records.
      if keys.hasFailed {
        plan.expiredEnd = 0
        // The recheck would stay due, and give each new record a pass.
        delays.forgetRechecks(of: log)
      }
      if keys.hasFailed, plan.new.isEmpty {
        return delays.backOff(log, first: settings.quietTime / 8, at: retention.began)
      }
    }
    pass = CompactionPass(
      of: log, new: plan.new, expiredEnd: plan.expiredEnd, except: topicKeys,
      sparing: planner.letters.offsets(in: log.id), budget.newIndex(forPass: true), settings)
  }

  /// A look at a log reads from the disk, and a pass writes an entry. Thousands of busy logs must not get one each second.
  private func pause(for log: NamedLog) -> UInt64 {
    min(max(log.compactionLag / 8, settings.quietTime / 4), 6 * settings.quietTime)
  }
}
