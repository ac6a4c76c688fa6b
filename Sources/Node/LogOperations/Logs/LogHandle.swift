package import ClusterProtocol
package import CommitLog
import TextFormats
package import ReplicaAccess
import LogAPI
import Replication
package import LogState

/// One log as of a committed entry. It hides that the default log is stored differently from the others.
package struct LogHandle: Sendable {
  /// A name that is created again gets a new id.
  package let id: UInt64
  package let name: String
  /// The offsets that may be read on this server.
  package private(set) var offsets: Range<UInt64>
  private let group: any ReplicaAccess
  /// Nil for the default log.
  private var named: NamedLog?
  /// The group's `logsVersion` at the last refresh.
  private var version: Int?

  /// As in `NamedLog`.
  var erasures: UInt64 { named?.erasures ?? 0 }

  /// - Parameter named: nil for the default log.
  package init(_ named: NamedLog?, in group: any ReplicaAccess) {
    id = named?.id ?? 0
    name = named?.name ?? LogName.default
    if let named { offsets = group.available(named) } else { offsets = group.available }
    self.group = group
    self.named = named
  }

  /// The log as of `state`; nil if it does not exist there.
  package init?(id: UInt64, asOf state: CommittedLogs, in group: any ReplicaAccess) {
    let named = state.named[id: id]
    guard id == 0 || named != nil else { return nil }
    self.init(named, in: group)
    if id == 0 { offsets = min(offsets.lowerBound, state.defaultEnd)..<state.defaultEnd }
  }

  /// Stands for a log that is not looked up yet. It has no records.
  init(unresolved name: String, in group: any ReplicaAccess) {
    (id, offsets) = (.max, 0..<0)
    self.name = name
    self.group = group
  }

  /// The first offset in an open transaction, or else the end. Readers get only the records before it.
  package var stableEnd: UInt64 { max(offsets.lowerBound, named?.stableEnd ?? offsets.upperBound) }
  package var isStable: Bool { stableEnd == offsets.upperBound }
  package var isQueue: Bool { named?.isQueue ?? false }
  package var isClosed: Bool { named?.isClosed ?? false }
  var compacts: Bool { named?.compacts ?? false }
  var mayBeCompacted: Bool { named?.mayBeCompacted ?? false }
  package var isIndexed: Bool { named?.isIndexed ?? false }
  /// Number of partitions, of which this log is one; 0 for a plain log.
  package var partitions: UInt32 { named?.partitions ?? 0 }
  /// The same as responses have it: 0 unless there are several.
  package var reportedPartitions: UInt32 { partitions > 1 ? partitions : 0 }
  package var settings: LogSettings { named?.settings ?? group.status.settings }
  /// The media type of the log as a stream.
  package var contentType: String {
    let type = named?.settings.contentType ?? ""
    return type.isEmpty ? MediaType.bytes : type
  }
  /// After how many idle milliseconds the log is deleted, and at what time; 0 for never.
  package var expiry: (idleMs: Int64, time: UInt64) {
    (named?.idleMs ?? 0, named?.settings.expires ?? 0)
  }
  /// According to this server's committed state.
  package var leaderEpochs: LeaderEpochs { group.histories.leaderEpochs(of: named) }
  /// In nanoseconds since 1970; 0 for the default log.
  package var created: UInt64 { named?.created ?? 0 }
  /// The size of its records on one server.
  package var bytes: UInt64 { named?.bytes ?? group.defaultBytes }
  /// What `LogReader` needs to find the log's records.
  package var parts: PartTree { named?.parts ?? .default }
  /// The offsets that every read skips.
  package var removed: DeletionVector { named?.removed ?? DeletionVector() }
  /// Whether records before the stable end have been removed, or may be.
  package var mayHaveGaps: Bool {
    named.map { $0.compacts || $0.isQueue || !$0.removed.isEmpty } ?? false
  }
  package var keepsBatches: Bool { named?.settings.keepsBatches ?? false }

  /// The codec for what removals have left of a part; 0 if it is whole, or was not compressed.
  func codec(ofRest part: PartHeader) -> UInt8 {
    guard part.isCut else {
      return part.codec != 0 && removed.overlaps(part.offsets) ? part.codec : 0
    }
    return keepsBatches ? named?.codec ?? 0 : 0
  }

  /// What a reader at the stable end waits for.
  var transactionWait: TransactionWait? {
    isStable ? nil : named.map { TransactionWait(in: $0, of: group.logs.named) }
  }

  /// The number of records from `offset` on, open ones too.
  package func recordCount(from offset: UInt64 = 0) -> UInt64 {
    removed.keptCount(in: offsets.clamped(to: offset..<UInt64.max))
  }

  /// Takes the log's newest committed state. Throws if it was deleted.
  mutating func refresh() throws(OperationError) {
    guard id != 0 else { return offsets = group.available }
    let current = group.logsVersion
    guard current != version else { return }
    guard let new = group.log(id: id) else { throw .logDeleted(name) }
    offsets = offsets.lowerBound == new.offsets.lowerBound ? new.offsets : group.available(new)
    (named, version) = (new, current)
  }

  /// The first record at or after `time`, in nanoseconds since 1970. If there is none, the end of `offsets` without a
  /// timestamp. A deleted record can make the result an earlier one. May wait for the disk.
  package func offset(at time: UInt64, reach: Reach) throws(CommitLogError) -> (
    offset: UInt64, timestamp: UInt64?
  ) {
    let found = try LogReader(log: group.log, reach: reach).offset(at: time, of: parts, in: offsets)
    return (found?.offset ?? offsets.upperBound, found?.timestamp)
  }

  /// The first record in the entry `index` or a later one, and its entry; nil if there is none. May wait for the disk.
  package func first(fromEntry index: UInt64, reach: Reach) throws(CommitLogError) -> (
    offset: UInt64, entry: UInt64
  )? {
    try LogReader(log: group.log, reach: reach).first(of: parts, in: offsets, fromEntry: index)
  }

  /// Adds the log's size and times to `info`. May wait for the disk.
  /// - Parameter folderCreated: when this server's data folder was created.
  func describeStorage(
    in info: inout LogInfo, folderCreated: UInt64, _ attempt: ReaderThread.Attempt
  ) {
    if let named {
      info.bytes = named.bytes
      info.createdUnixNano = named.created
      info.removedRecords = removed.count(in: offsets)
      let isEmpty: Bool = recordCount() == 0
      info.firstTimestampUnixNano = isEmpty ? 0 : named.start.time
      info.lastTimestampUnixNano = isEmpty ? 0 : named.lastTime
      return
    }
    let log = group.log
    info.bytes = group.defaultBytes
    info.segments = UInt32(log.segmentCount)
    info.createdUnixNano = folderCreated
    // If a segment is unreadable, only these times are missing. Reads of its records report the damage.
    func time(below end: UInt64) -> UInt64? {
      attempt.detail { try log.lastLogTime(below: end, reach: attempt.reach) }
    }
    let first: UInt64? =
      group.logs.named.wasUsed
      ? time(below: min(offsets.lowerBound + 1, offsets.upperBound)) : try? log.firstLogTime()
    info.firstTimestampUnixNano = first ?? 0
    info.lastTimestampUnixNano = time(below: offsets.upperBound) ?? 0
  }
}

extension LogServiceCore {
  /// The log that a request names, according to this server's committed state.
  /// - Parameter field: the field of the request that contains the name.
  package func log(named name: String, field: String = "log") throws(OperationError) -> LogHandle {
    let name = LogName.canonical(name)
    if LogName.isDefault(name) { return LogHandle(nil, in: runner) }
    guard LogName.isLog(name), let log = runner.logs.named[name] else {
      throw .noSuchLog(name, field: field)
    }
    return LogHandle(log, in: runner)
  }

  /// Nil if the log was deleted, or this server does not know it yet.
  package func log(id: UInt64) -> LogHandle? {
    id == 0 ? LogHandle(nil, in: runner) : runner.log(id: id).map { LogHandle($0, in: runner) }
  }

  /// Whether a log may exist although this server does not know it: it may have been created a moment ago.
  /// Only a leader can tell. If none is reached, the caller must not be told that the log does not exist.
  package func mayBeNew(_ name: String) -> Bool {
    LogName.stored(name).map { LogName.isLog($0) && runner.logs.named[$0] == nil } ?? false
  }

  /// The first `limit` logs after the name `after` that start with `prefix` and that `permits` accepts, by name.
  package func logs(_ prefix: String, after: String, limit: Int, permits: (String) -> Bool)
    -> [LogHandle]
  {
    var found: [LogHandle] = []
    runner.logs.named.forEach(prefix, after: after) { log in
      if permits(log.name) { found.append(LogHandle(log, in: runner)) }
      return found.count < limit
    }
    let name = LogName.default
    if name.hasPrefix(prefix), name > after, permits(name) {
      let place = found.firstIndex { $0.name > name } ?? found.count
      found.insert(LogHandle(nil, in: runner), at: place)
    }
    return Array(found.prefix(limit))
  }
}
