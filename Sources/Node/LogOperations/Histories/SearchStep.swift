import CommitLog
package import Indexing
import LogState
import ReplicaAccess
import LogAPI
import Protobuf
package import Terms

/// A `TermSearch` after one step.
struct SearchStep: ReadResult, Sendable {
  var search: TermSearch
  /// What has ended the step. The search has the matches before it.
  var failure: CommitLogError?

  init(
    _ search: TermSearch, in log: AppliedLog, _ core: LogServiceCore,
    _ reader: LogReader<LinuxDisk>, reach: Reach
  ) {
    self.search = search
    do throws(CommitLogError) {
      _ = try self.search.step(in: log, core.indexes, reader, reach: reach)
    } catch {
      failure = error
    }
  }

  /// Records that are found already do not wait for the bucket.
  var needsBucket: Bool { failure == .needsStore && search.matches.isEmpty }
}

extension ReadContext {
  /// Runs a step of a search, and then `rest`. Scans take turns on their own thread.
  /// - Parameter mayStay: whether an index is tried on the event loop first.
  func step(
    of search: TermSearch, in log: AppliedLog, mayStay: Bool,
    then rest: @escaping (SearchStep) throws(OperationError) -> ReadStep
  ) throws(OperationError) -> ReadStep {
    var search: TermSearch = search
    if mayStay, search.usesIndex(in: log) {
      let quick: SearchStep = SearchStep(search, in: log, loop.core, loop.logReader, reach: .memory)
      guard quick.search.progress == .unfinished else { return try rest(quick) }
      search = quick.search
    }
    return step(
      on: loop.core.scans,
      { [search, core = loop.core] (attempt: ReaderThread.Attempt) -> SearchStep in
        SearchStep(search, in: log, core, attempt.readers.logReader, reach: attempt.reach)
      }, then: rest)
  }
}

extension LogServiceCore {
  /// All logs as of the last applied entry.
  var appliedState: AppliedState {
    let state: CommittedLogs = runner.logs
    let start: UInt64 = min(runner.available.lowerBound, state.defaultEnd)
    return AppliedState(
      state.named, defaultLog: start..<state.defaultEnd, history: state.histories.current,
      entry: state.index)
  }

  /// The log as of the last applied entry.
  package func applied(_ log: LogHandle) throws(OperationError) -> AppliedLog {
    guard log.id != 0 else { return AppliedLog(defaultLog: log.offsets) }
    let state: CommittedLogs = runner.logs
    guard let named = state.named[id: log.id] else { throw .logDeleted(log.name) }
    return AppliedLog(named, history: state.histories.current, entry: state.index)
  }
}

extension TermSearch.Match {
  var decoded: LogAPI.Record {
    guard let decoded = record.withUnsafeBytes({ try? LogAPI.Record(reading: $0) }) else {
      preconditionFailure("a verified record at offset \(offset) does not decode")
    }
    return decoded
  }
}

extension TermSet {
  /// The keys and tags that a client has named.
  package init(keys: [[UInt8]], tags: [[UInt8]]) throws(OperationError) {
    for (field, values) in [("keys", keys), ("tags", tags)] where values.contains([]) {
      throw .invalid(field, "none of them may be empty")
    }
    guard keys.count + tags.count <= Self.maxCount else {
      throw .invalid(
        keys.count >= tags.count ? "keys" : "tags",
        "\(keys.count + tags.count) keys and tags are too many: the limit is \(Self.maxCount)")
    }
    self.init(keys.map { RecordTerm(.key, $0) } + tags.map { RecordTerm(.tag, $0) })
  }

  /// The same set, narrowed by the tags that a client has named.
  package func narrowed(checking tags: [[UInt8]]) throws(OperationError) -> TermSet {
    guard !tags.contains([]) else { throw .invalid("with_tags", "none of them may be empty") }
    guard tags.count <= Self.maxRequired else {
      throw .invalid("with_tags", "\(tags.count) are too many: the limit is \(Self.maxRequired)")
    }
    return narrowed(by: tags)
  }

  /// - Parameter key: empty for none.
  package init(key: [UInt8]) { self.init(key.isEmpty ? [] : [RecordTerm(.key, key)]) }
}
