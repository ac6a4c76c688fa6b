import CommitLog
import Maintenance
import ReplicaAccess
import LogAPI
import Replication
import LogState
import NIOCore
import Protobuf
import Synchronization

/// The search for a key's latest record, in bounded steps. Used by one thread at a time.
///
/// It looks at every partition of a topic: producers use different hashes, and a key moves when its topic grows.
final class KeySearch: @unchecked Sendable {
  private enum Progress {
    case found(KeyMatches)
    case needsStep
    case full
  }

  /// A step looks at so many partitions. It reads `maxUpdates` of them, each for at most `maxRecords`.
  private static let maxPartitions: (onLoop: Int, offLoop: Int) = (32, 256)
  private static let maxUpdates: Int = 4
  private static let maxRecords: (onLoop: Int, offLoop: Int) = (256, 4_096)

  let scope: KeyMaps.Scope
  /// How long to wait before the next step, because other searches have the memory.
  private(set) var pause: TimeAmount?
  /// The transaction whose end the next step has to wait for.
  private(set) var wait: KeyWait?
  private let core: LogServiceCore
  private let name: String
  private let key: [UInt8]
  /// Held from the first step on, but not during a wait.
  private var map: KeyMaps.Map?
  /// As in `LookupIndex`.
  private var ticket: UInt64?
  private var awaited: (partition: Int, offset: UInt64)?
  /// Where the index needs records from the bucket. Other threads take its lock, so they are loaded outside of it.
  private var evicted: (log: IndexedLog, cursor: LogCursor)?
  /// Keeps them in the cache for the next step.
  private var loaded: HeldValues?
  /// Does all the work for a log with an index of its own.
  private var indexed: LatestSearch?

  init(_ request: GetLatestRequest, _ core: LogServiceCore) throws(OperationError) {
    let log: LogHandle = try core.log(named: request.log)
    try core.refuseQueue(log.name, lacking: "look-ups by key")
    scope = KeyMaps.Scope(log: log.id, isTopic: log.partitions > 1 && LogName.isValid(request.log))
    self.core = core
    name = log.name
    key = request.key
    indexed = log.isIndexed ? LatestSearch(key: request.key) : nil
  }

  deinit { release() }

  /// Returns nil if the search needs another step, which may block.
  func step(_ reader: LogReader<LinuxDisk>, reach: Reach) throws(OperationError)
    -> GetLatestResponse?
  {
    (pause, wait) = (nil, nil)
    if let outcome = try indexed?.step(in: scope.log, named: name, core, reader, reach: reach) {
      return try answer(outcome)
    }
    guard map != nil || !core.keyMaps.refuses(scope) else { throw tooManyKeys }
    let held: KeyMaps.Map = map ?? core.keyMaps.hold(scope)
    map = held
    func attempt(_ index: LookupIndex) -> Result<Progress, OperationError> {
      Result { () throws(OperationError) -> Progress in
        try search(index, reader, reach: min(reach, .disk))
      }
    }
    let result: Result<Progress, OperationError>?
    if reach != .memory {
      result = held.index.withLock { attempt($0) }
    } else {
      result = held.index.withLockIfAvailable { attempt($0) }
    }
    switch try result?.get() {
    case .found(let matches)?: return try answer(matches, reader, reach: reach)
    case .full?: try awaitMemory(for: held)
    case .needsStep?, nil: if reach != .memory { try loadEvicted(reader) }
    }
    return nil
  }

  private func answer(_ outcome: LatestSearch.Outcome) throws(OperationError) -> GetLatestResponse?
  {
    switch outcome {
    case .unfinished: return nil
    case .open(let open):
      wait = open
      return nil
    case .found(let record):
      guard record?.hasNullValue == false else { throw notFound }
      var response: GetLatestResponse = GetLatestResponse()
      (response.record, response.log) = (record, name)
      return response
    }
  }

  private func release() {
    if let map = map.take() { core.keyMaps.release(map) }
    ticket = nil
  }

  private func loadEvicted(_ reader: LogReader<LinuxDisk>) throws(OperationError) {
    guard let (log, cursor) = evicted.take() else { return }
    loaded = reader.prepare(
      cursor, of: log.parts, limit: log.offsets.upperBound, maxBytes: KeyIndex.readBytes,
      taking: nil)
    if let failure = loaded?.failure { throw core.failure(of: failure) }
  }

  private func awaitMemory(for map: KeyMaps.Map) throws(OperationError) {
    switch core.keyMaps.noteOverflow(of: map) {
    case .fail: throw tooManyKeys
    case .wait: pause = .milliseconds(20)
    case .releaseAndWait:
      release()
      pause = .milliseconds(200)
    }
  }

  /// Updates the partitions that have changed before the search began, and then finds the key.
  private func search(_ index: LookupIndex, _ reader: LogReader<LinuxDisk>, reach: Reach)
    throws(OperationError) -> Progress
  {
    let own: UInt64 = ticket ?? begin(index)
    ticket = own
    let table: LogTable = core.runner.logs.named
    func state(_ partition: Int) -> IndexedLog? { self.state(of: index.logs[partition], in: table) }
    var updates: Int = 0
    for _ in 0...(reach != .memory ? Self.maxPartitions.offLoop : Self.maxPartitions.onLoop) {
      guard let partition = index.next(for: own) else {
        if let matches = index.matches(of: key, after: awaited, state) { return .found(matches) }
        continue
      }
      guard updates < Self.maxUpdates else { break }
      if reach == .memory, let named = table[id: index.logs[partition]],
        core.runner.mayLackOldest(of: named)
      {
        break
      }
      let log: IndexedLog = try complete(index.logs[partition], in: table)
      if index.cursor(of: partition, log).nextOffset < log.offsets.upperBound { updates += 1 }
      core.runner.keyIndexBudget.countUpdate()
      let progress: KeyIndex.Progress
      do throws(CommitLogError) {
        progress = try index.update(
          partition, to: log, state, from: reader,
          maxRecords: reach != .memory ? Self.maxRecords.offLoop : Self.maxRecords.onLoop,
          reach: reach)
      } catch {
        if error == .needsStore { evicted = (log, index.cursor(of: partition, log)) }
        guard error == .needsStore || isOutdated(log) else { throw core.failure(of: error) }
        break
      }
      if progress == .full { return .full }
      // The reader may have skipped records that only a newer state removes.
      guard progress == .current, !isOutdated(log) else { break }
      index.finishUpdate()
    }
    return .needsStep
  }

  private func begin(_ index: LookupIndex) -> UInt64 {
    let (logs, changed): ([UInt64], Set<Int>) = core.keyMaps.takeChanges(in: scope)
    return index.begin(in: logs, changed: changed)
  }

  private func answer(_ matches: KeyMatches, _ reader: LogReader<LinuxDisk>, reach: Reach)
    throws(OperationError) -> GetLatestResponse?
  {
    guard reach != .memory || !matches.needsDisk else { return nil }
    var (latest, lossy): (KeyMatches.Match?, Int?) = (nil, nil)
    var response: GetLatestResponse = GetLatestResponse()
    var failure: CommitLogError?
    do throws(CommitLogError) {
      latest = try matches.latest(reader)
      if let latest, !latest.isOpen {
        lossy = try matches.partition(withLossAfter: latest, reader)
        guard try read(latest, into: &response, reader, reach: reach) else { return nil }
      }
    } catch {
      failure = error
    }
    if response.record == nil || matches.needsDisk,
      matches.all.contains(where: { isOutdated($0.log) })
    {
      ticket = nil
      return nil
    }
    if let failure { throw core.failure(of: failure) }
    guard let latest else { throw notFound }
    guard !latest.isOpen else {
      beginWait(for: latest)
      return nil
    }
    guard let record = response.record else { throw incomplete }
    guard !record.hasNullValue else { throw notFound }
    response.log = LogName.explicit(
      LogTable.name(ofPartition: UInt32(latest.partition), of: name),
      among: core.log(id: scope.log)?.partitions ?? 0)
    if let lossy { throw unknown(found: response.log, lostIn: lossy) }
    return response
  }

  /// Returns false if it would block.
  private func read(
    _ match: KeyMatches.Match, into response: inout GetLatestResponse,
    _ reader: LogReader<LinuxDisk>, reach: Reach
  ) throws(CommitLogError) -> Bool {
    var cursor = LogCursor(nextOffset: match.offset)
    let outcome: ReadOutcome = try reader.read(
      &cursor, of: match.log.parts, limit: match.offset + 1, maxRecords: 1, maxBytes: 1,
      reach: reach
    ) { (run: RecordRun) throws(CommitLogError) in
      for stored in StoredRecords(run) {
        response.record = try? LogAPI.Record(reading: stored.content)
      }
    }
    return outcome != .wouldBlock
  }

  private func beginWait(for match: KeyMatches.Match) {
    // An earlier awaited record stays while it may become stable first.
    let stays: Bool =
      awaited.map { $0.partition == match.partition && match.log.has($0.offset) } ?? false
    if !stays { awaited = (match.partition, match.offset) }
    wait = KeyWait(for: match.offset, in: match.log.parts.log, of: core.runner.logs.named)
    release()
  }

  private func state(of id: UInt64, in table: LogTable) -> IndexedLog? {
    guard id != 0 else { return IndexedLog(defaultLog: core.runner.available) }
    return table[id: id].map { IndexedLog($0, of: table) }
  }

  /// Throws if this server lacks the log's oldest records: the index would never learn their keys.
  private func complete(_ id: UInt64, in table: LogTable) throws(OperationError) -> IndexedLog {
    guard id != 0 else {
      let offsets: Range<UInt64> = core.runner.available
      guard offsets.lowerBound <= core.runner.committedStart else { throw incomplete }
      return IndexedLog(defaultLog: offsets)
    }
    guard let named = table[id: id] else { throw .logDeleted(name) }
    let missing: Range<UInt64> = named.offsets.lowerBound..<core.runner.available(named).lowerBound
    guard missing.isEmpty || named.removed.keptCount(in: missing) == 0 else { throw incomplete }
    return IndexedLog(named, of: table)
  }

  /// Whether records have been deleted or removed since this state of their log.
  private func isOutdated(_ log: IndexedLog) -> Bool {
    state(of: log.parts.log, in: core.runner.logs.named)?.goneCount != log.goneCount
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

  private var tooManyKeys: OperationError {
    let limit: Int = core.runner.keyIndexBudget.limit
    return OperationError(
      reason: .tooManyKeys,
      "the keys of the log \"\(name)\" do not fit into limits.keyIndexBytes (\(ByteCountText.format(UInt64(limit)))): raise that setting",
      metadata: [("log", name), ("limit", "\(limit)")])
  }

  private var incomplete: OperationError {
    OperationError(
      reason: .notReady,
      "this server lacks records of the log \"\(name)\" at the moment: try again, or ask another",
      retryAfter: .milliseconds(200))
  }
}
