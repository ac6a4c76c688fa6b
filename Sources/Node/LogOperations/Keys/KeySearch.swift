import CommitLog
import GroupAccess
import LogAPI
import LogGroup
import LogState
import NIOCore
import Protobuf
import Synchronization

/// The search for a key's latest record, in bounded steps. Used by one thread at a time.
///
/// It looks at every partition of a topic: producers use different hashes, and a key moves when its topic grows.
final class KeySearch: @unchecked Sendable {
  /// The last record with the key in one log.
  private typealias Match = (log: LogHandle, offset: UInt64)

  /// A step brings so many indexes up to date, each by at most `maxRecords`.
  private static let maxUpdates: Int = 4
  private static let maxRecords: (onLoop: Int, offLoop: Int) = (256, 4_096)
  private static let maxLogsOnLoop: Int = 32

  /// The ids of the log, or of a topic's partitions.
  let logs: [UInt64]
  /// How long to wait before the next step, because other searches have the memory.
  private(set) var pause: TimeAmount?
  /// The logs that had open records at the start, and their ends then. Acknowledged records may lie behind the open ones.
  private var unstable: [(id: UInt64, end: UInt64)] = []
  private let core: LogServiceCore
  private let name: String
  private let key: [UInt8]
  /// All are held from the first step on. Otherwise the partitions of a topic that does not fit would evict each other.
  private var maps: [KeyMaps.Map] = []
  private var searched: Int = 0
  private var matches: [Match] = []
  /// Where an index needs records from the bucket. Other threads take its lock, so they are loaded outside of it.
  private var evicted: (log: LogHandle, cursor: LogCursor)?
  /// Keeps them in the cache for the next step.
  private var loaded: HeldValues?

  init(_ request: GetLatestRequest, _ core: LogServiceCore) throws(OperationError) {
    let log: LogHandle = try core.log(named: request.log)
    let table: LogTable = core.runner.logs.named
    if log.partitions > 1, LogName.isValid(request.log) {
      logs = table[id: log.id].map { table.partitions(of: $0).map(\.id) } ?? [log.id]
    } else {
      logs = [log.id]
    }
    self.core = core
    name = log.name
    key = request.key
    guard table.hasOpenRecords else { return }
    for id in logs {
      guard let named = table[id: id], named.firstOpenIndex != nil else { continue }
      unstable.append((id, named.offsets.upperBound))
    }
  }

  deinit { for map in maps { core.keyMaps.release(map) } }

  /// The first step has to wait until this returns nil.
  func transactionWait() -> TransactionWait? {
    while let (id, end) = unstable.last {
      if let log = core.log(id: id), log.stableEnd < end { return log.transactionWait }
      unstable.removeLast()
    }
    return nil
  }

  /// Returns nil if the search needs another step, which may block.
  func step(_ reader: LogReader<LinuxDisk>, mayBlock: Bool) throws(OperationError)
    -> GetLatestResponse?
  {
    guard mayBlock || logs.count <= Self.maxLogsOnLoop else { return nil }
    pause = nil
    if maps.isEmpty {
      guard !core.keyMaps.refuses(logs) else { throw tooManyKeys }
      maps = logs.map(core.keyMaps.hold)
    }
    var updates: Int = 0
    while searched < maps.count {
      guard updates < Self.maxUpdates else { return nil }
      let map: KeyMaps.Map = maps[searched]
      func attempt(_ index: KeyIndex) -> Result<KeyIndex.Progress, OperationError> {
        let end: UInt64 = index.end
        defer { if index.end != end { updates += 1 } }
        return Result { () throws(OperationError) -> KeyIndex.Progress in
          try search(index, of: map.log, reader, mayBlock: mayBlock)
        }
      }
      let result: Result<KeyIndex.Progress, OperationError>?
      if mayBlock {
        result = RemoteReads.refusing { map.index.withLock { attempt($0) } }.value
      } else {
        result = map.index.withLockIfAvailable { attempt($0) }
      }
      guard let result else { return nil }
      let progress: KeyIndex.Progress = try result.get()
      if mayBlock { try loadEvicted(reader) }
      if progress == .full { try awaitMemory() }
      guard progress == .current else { return nil }
      searched += 1
    }
    return try answer(reader, mayBlock: mayBlock)
  }

  private func loadEvicted(_ reader: LogReader<LinuxDisk>) throws(OperationError) {
    guard let (log, cursor) = evicted.take() else { return }
    loaded = reader.prepare(
      cursor, of: log.parts, limit: log.stableEnd, maxBytes: KeyIndex.readBytes, taking: nil)
    if let failure = loaded?.failure { throw core.failure(of: failure) }
  }

  private func awaitMemory() throws(OperationError) {
    switch core.keyMaps.noteOverflow(of: maps) {
    case .fail: throw tooManyKeys
    case .wait: pause = .milliseconds(20)
    case .releaseAndWait:
      for map in maps { core.keyMaps.release(map) }
      (maps, searched, matches) = ([], 0, [])
      pause = .milliseconds(200)
    }
  }

  /// Brings an index up to the stable end, and notes its match if that is reached.
  private func search(
    _ index: KeyIndex, of id: UInt64, _ reader: LogReader<LinuxDisk>, mayBlock: Bool
  ) throws(OperationError) -> KeyIndex.Progress {
    let log: LogHandle = try current(id)
    let progress: KeyIndex.Progress
    do throws(CommitLogError) {
      progress = try index.update(
        from: reader, of: log.parts, in: log.offsets.lowerBound..<log.stableEnd,
        maxRecords: mayBlock ? Self.maxRecords.offLoop : Self.maxRecords.onLoop, mayBlock: mayBlock)
    } catch {
      if error == .needsStore {
        evicted = (log, index.cursor)
        return .wouldBlock
      }
      guard isOutdated(log) else { throw core.failure(of: error) }
      return .behind
    }
    guard progress == .current else { return progress }
    // The reader may have skipped records that only a newer state removes.
    guard !isOutdated(log) else { return .behind }
    // The index may have missed a tombstone that came and went. The record that it knows is then gone, too.
    if let offset = index.lastOffset(of: key), log.offsets.contains(offset),
      !log.removed.contains(offset)
    {
      matches.append((log, offset))
    }
    return .current
  }

  private func answer(_ reader: LogReader<LinuxDisk>, mayBlock: Bool) throws(OperationError)
    -> GetLatestResponse?
  {
    guard !matches.isEmpty else { throw notFound }
    guard mayBlock || matches.count == 1 else { return nil }
    var response: GetLatestResponse = GetLatestResponse()
    var failure: CommitLogError?
    do throws(CommitLogError) {
      let match: Match = try latestMatch(reader)
      var cursor: LogCursor = LogCursor(nextOffset: match.offset)
      response.log = match.log.name
      let outcome: ReadOutcome = try reader.read(
        &cursor, of: match.log.parts, limit: match.offset + 1, maxRecords: 1, maxBytes: 1,
        mayBlock: mayBlock
      ) { (run: RecordRun) throws(CommitLogError) in
        for stored in StoredRecords(run) {
          response.record = try? LogAPI.Record(reading: stored.content)
        }
      }
      if outcome == .wouldBlock { return nil }
    } catch {
      failure = error
    }
    if response.record == nil || matches.count > 1,
      matches.contains(where: { isOutdated($0.log) })
    {
      (searched, matches) = (0, [])
      return nil
    }
    if let failure { throw core.failure(of: failure) }
    guard let record = response.record else { throw incomplete }
    guard !record.hasNullValue else { throw notFound }
    return response
  }

  /// The match that was committed last. Waits for the disk if there are several.
  private func latestMatch(_ reader: LogReader<LinuxDisk>) throws(CommitLogError) -> Match {
    var (latest, place): (Match, (UInt64, UInt32)) = (matches[0], (0, 0))
    guard matches.count > 1 else { return latest }
    for match in matches {
      let end: UInt64 = match.offset + 1
      guard let found = try reader.first(of: match.log.parts, in: match.offset..<end, fromEntry: 0)
      else { continue }
      let number: UInt32 =
        try reader.recordCount(in: found.entry, before: end, of: match.log.id) ?? 0
      if (found.entry, number) > place { (latest, place) = (match, (found.entry, number)) }
    }
    return latest
  }

  /// Throws if this server lacks the log's oldest records: the index would never learn their keys.
  private func current(_ id: UInt64) throws(OperationError) -> LogHandle {
    guard id != 0 else {
      let log: LogHandle = LogHandle(nil, in: core.runner)
      guard log.offsets.lowerBound <= core.runner.committedStart else { throw incomplete }
      return log
    }
    guard let named = core.runner.log(id: id) else { throw .logDeleted(name) }
    let log: LogHandle = LogHandle(named, in: core.runner)
    let missing: Range<UInt64> = named.offsets.lowerBound..<log.offsets.lowerBound
    guard missing.isEmpty || named.removed.keptCount(in: missing) == 0 else { throw incomplete }
    return log
  }

  /// Whether records have been deleted or removed since this state of their log.
  private func isOutdated(_ log: LogHandle) -> Bool {
    guard let now = core.log(id: log.id) else { return true }
    return now.offsets.lowerBound != log.offsets.lowerBound
      || now.removed.count != log.removed.count
  }

  private var notFound: OperationError {
    OperationError(
      .notFound, "the log \"\(name)\" has no value for this key", reason: "KEY_NOT_FOUND",
      metadata: [("log", name)])
  }

  private var tooManyKeys: OperationError {
    let limit: Int = core.runner.keyIndexBudget.limit
    return OperationError(
      .resourceExhausted,
      "the keys of the log \"\(name)\" do not fit into limits.keyIndexBytes (\(ByteCountText.format(UInt64(limit)))): raise that setting",
      reason: "TOO_MANY_KEYS", metadata: [("log", name), ("limit", "\(limit)")])
  }

  private var incomplete: OperationError {
    OperationError(
      .unavailable,
      "this server lacks records of the log \"\(name)\" at the moment: try again, or ask another",
      reason: "NOT_READY", retryAfter: .milliseconds(200))
  }
}
