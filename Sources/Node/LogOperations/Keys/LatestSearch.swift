import CommitLog
import Indexing
import LogAPI
import LogState
import ReplicaAccess
import Terms

/// The search for a key's latest record in an indexed log: backward, to the first match. Used by one thread at a time.
struct LatestSearch {
  enum Outcome {
    case unfinished
    case found(LogAPI.Record?)
    case open(KeyWait)
  }

  private let terms: TermSet
  /// The state in which the search has begun, and how far it has come.
  private var begun: (state: CommittedLogs, log: NamedLog, search: TermSearch)?
  /// The open record that was the latest. If its transaction commits, later records need not be waited for.
  private var awaited: UInt64?

  init(key: [UInt8]) { terms = TermSet(key: key) }

  mutating func step(
    in id: UInt64, named name: String, _ core: LogServiceCore, _ reader: LogReader<LinuxDisk>,
    reach: Reach
  ) throws(OperationError) -> Outcome {
    let (state, log, search): (CommittedLogs, NamedLog, TermSearch) =
      if let begun { begun } else { try begin(id, name, core) }
    let applied: AppliedLog = AppliedLog(log, history: state.histories.current, entry: state.index)
    let step: SearchStep = SearchStep(search, in: applied, core, reader, reach: reach)
    begun = (state, log, step.search)
    let failure: CommitLogError? = reach == .memory ? nil : step.failure
    guard step.search.progress != .unfinished || failure != nil else { return .unfinished }
    if failure != .needsStore { begun = nil }
    guard let now = core.runner.log(id: id) else { throw .logDeleted(name) }
    if case .offsetTruncated? = failure, now.offsets.lowerBound > log.offsets.lowerBound {
      return .unfinished
    }
    if let failure { throw core.failure(of: failure) }
    // Meanwhile, compaction may have replaced the key's record by one after the searched offsets.
    let passed: Range<UInt64> = (step.search.unsearched.upperBound..<log.offsets.upperBound)
      .clamped(to: now.offsets)
    guard now.removed.count(in: passed) == log.removed.count(in: passed) else { return .unfinished }
    guard let match = step.search.matches.first else { return .found(nil) }
    guard let wait = KeyWait(for: match.offset, in: id, of: state.named) else {
      return .found(match.decoded)
    }
    awaited = match.offset
    return .open(wait)
  }

  private func begin(_ id: UInt64, _ name: String, _ core: LogServiceCore) throws(OperationError)
    -> (CommittedLogs, NamedLog, TermSearch)
  {
    let state: CommittedLogs = core.runner.logs
    guard let log = state.named[id: id] else { throw .logDeleted(name) }
    var offsets: Range<UInt64> = log.offsets
    if let awaited, offsets.contains(awaited), !log.removed.contains(awaited) {
      offsets = offsets.lowerBound..<awaited + 1
    }
    var search: TermSearch = TermSearch(terms, in: offsets, isBackward: true)
    search.maxRecords = 1
    return (state, log, search)
  }
}
