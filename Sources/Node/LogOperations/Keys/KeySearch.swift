import CommitLog
import Indexing
import LogAPI
import LogState
import ReplicaAccess

/// Runs a `LatestSearch` on this server, and turns its outcome into a response. Used by one thread at a time.
final class KeySearch: @unchecked Sendable {
  /// The id of the log, or of a topic's first partition.
  let log: UInt64
  /// The transaction whose end the next step has to wait for.
  private(set) var wait: KeyWait?
  private let core: LogServiceCore
  private let name: String
  private var search: LatestSearch

  init(_ request: GetLatestRequest, _ core: LogServiceCore) throws(OperationError) {
    let found: LogHandle = try core.log(named: request.log)
    try core.refuseQueue(found.name, lacking: "look-ups by key")
    self.core = core
    log = found.id
    name = found.name
    search = LatestSearch(
      key: request.key, in: found.id, isTopic: found.partitions > 1 && LogName.isValid(request.log))
  }

  /// Returns nil if the search needs another step, which may block.
  func step(_ reader: LogReader<LinuxDisk>, reach: Reach) throws(OperationError)
    -> GetLatestResponse?
  {
    wait = nil
    let outcome: LatestSearch.Outcome
    do throws(CommitLogError) {
      outcome = try search.step({ core.appliedState }, core.indexes, reader, reach: reach)
    } catch {
      guard reach != .memory else { return nil }
      if case .offsetTruncated = error { throw incomplete }
      throw core.failure(of: error)
    }
    switch outcome {
    case .unfinished: return nil
    case .logDeleted: throw .logDeleted(name)
    case .absent:
      let lacksOldest: Bool =
        log == 0 && core.runner.available.lowerBound > core.runner.committedStart
      throw lacksOldest ? incomplete : notFound
    case .open(let match, let table):
      wait = KeyWait(for: match.found.offset, in: match.log.id, of: table)
      return nil
    case .found(let match): return try response(match)
    case .unknown(let match, let partition):
      throw unknown(found: try response(match).log, lostIn: partition)
    }
  }

  private func response(_ match: LatestSearch.Match) throws(OperationError) -> GetLatestResponse {
    var response = GetLatestResponse()
    response.record = match.found.decoded
    guard response.record?.hasNullValue == false else { throw notFound }
    response.log = LogName.explicit(
      LogTable.name(ofPartition: UInt32(match.partition), of: name),
      among: core.log(id: log)?.partitions ?? 0)
    return response
  }

  private func unknown(found: String, lostIn partition: Int) -> OperationError {
    // The name of the first partition alone would mean the topic.
    let own: String = found == name ? name + "@0" : found
    return OperationError(
      reason: .latestUnknown,
      "the latest value of this key is unknown: \"\(own)\" has one, but later records of \"\(name)@\(partition)\" are deleted, "
        + "and one of them may have replaced it. If the key is always in that one partition, ask \"\(own)\"",
      metadata: [("log", name), ("partition", own)])
  }

  private var notFound: OperationError {
    OperationError(
      reason: .keyNotFound, "the log \"\(name)\" has no value for this key",
      metadata: [("log", name)])
  }

  private var incomplete: OperationError {
    OperationError(
      reason: .notReady,
      "this server lacks records of the log \"\(name)\" at the moment: try again, or ask another",
      retryAfter: .milliseconds(200))
  }
}
