import ClusterProtocol
import ReplicaAccess
package import LogAPI
import Replication
import LogState
import Raft

/// Finds and lists cursors: positions of consumers, which the cluster stores. Any thread.
package struct Cursors: Sendable {
  /// Maximum number of cursors in a response about one log, and about several.
  private static let perPage = (one: 100, several: 1_000)
  /// The same as for logs. Shells and file systems give these characters no meaning.
  private static let nameRule = "a cursor name has \(ShortName.rule)"

  let core: LogServiceCore

  /// Throws if a request cannot be about a cursor with this name.
  package static func check(_ log: String, _ name: String, field: String = "name")
    throws(OperationError)
  {
    guard LogName.isLog(LogName.meant(by: log)) else { throw .noSuchLog(log) }
    guard ShortName.isValid(name) else { throw .invalid(field, nameRule) }
  }

  /// Asks the leader first how far the log is committed: an older position would make the consumer repeat records.
  package func get(_ request: GetCursorRequest) async throws(OperationError) -> CursorInfo {
    if !Self.isOffset(request.name) { try Self.check(request.log, request.name) }
    try core.refuseQueue(request.log, lacking: "cursors")
    if request.wholeTopic {
      return try await TopicCursor.newest(request.name, of: request.log, core).info()
    }
    try await core.runner.catchUp()
    let log = try core.partition(named: request.log, or: ErrorReport.useWholeTopic)
    guard let cursor = await core.runner.cursor(named: request.name, of: log.id) else {
      throw .noSuchCursor(request.name)
    }
    return CursorInfo(cursor, of: log)
  }

  /// - Parameter permits: whether the caller may list the cursors of a log. Used only for a request about several.
  package func list(
    _ request: ListCursorsRequest, permits: (_ log: String) -> Bool
  ) async throws(OperationError) -> ListCursorsResponse {
    if let prefix = request.logPrefix { return try await list(request, ofLogs: prefix, permits) }
    if core.mayBeNew(request.log) { try await core.runner.catchUp() }
    let log = try core.log(named: request.log)
    try checkNames(in: request)
    if log.partitions > 1, LogName.isPlain(request.log) { return await list(request, ofTopic: log) }
    let limit = Self.perPage.one
    let found = await core.runner.cursors(
      request.prefix, after: request.after, of: log.id, limit: limit + 1)
    return page(found.map { (log, $0) }, limit: limit)
  }

  /// By name and partition. A page has all partitions of its last name, so that `after` is enough to go on.
  private func list(_ request: ListCursorsRequest, ofTopic first: LogHandle) async
    -> ListCursorsResponse
  {
    let ids: [UInt64] = core.runner.logs.named.ids(ofTopic: first.name)
    let places: [UInt64: Int] = Dictionary(uniqueKeysWithValues: zip(ids, ids.indices))
    let found: [(LogHandle, CursorState)] = await core.runner.cursors()
      .filter {
        places[$0.log] != nil && $0.name.hasPrefix(request.prefix) && $0.name > request.after
      }
      .sorted { ($0.name, places[$0.log] ?? 0) < ($1.name, places[$1.log] ?? 0) }
      .compactMap { cursor in core.log(id: cursor.log).map { ($0, cursor) } }
    let last: String? = found.prefix(Self.perPage.several).last?.1.name
    return page(found, limit: found.lastIndex { $0.1.name == last }.map { $0 + 1 } ?? 0)
  }

  /// Takes time for each cursor of the cluster, and none for logs without cursors.
  private func list(
    _ request: ListCursorsRequest, ofLogs prefix: String, _ permits: (_ log: String) -> Bool
  ) async throws(OperationError) -> ListCursorsResponse {
    let afterLog: String = LogName.canonical(request.afterLog)
    for (field, name) in [("log", prefix), ("after_log", afterLog)]
    where !LogName.isLogPrefix(name) {
      throw .noSuchLog(name, field: field)
    }
    try checkNames(in: request)
    guard request.after.isEmpty || !request.afterLog.isEmpty else {
      throw .invalid("after_log", "missing, though `after` is set: pass the log of the last cursor")
    }
    let matching = await core.runner.cursors().filter { $0.name.hasPrefix(request.prefix) }
    let byLog = Dictionary(grouping: matching, by: \.log)
    let logs = byLog.keys.compactMap { core.log(id: $0) }
      .filter { $0.name.hasPrefix(prefix) && $0.name >= afterLog }
    let limit = Self.perPage.several
    var found: [(LogHandle, CursorState)] = []
    for log in logs.sorted(by: { $0.name < $1.name })
    where found.count <= limit && permits(log.name) {
      let after = log.name == afterLog ? request.after : ""
      found += byLog[log.id, default: []].filter { $0.name > after }.map { (log, $0) }
    }
    return page(found, limit: limit)
  }

  /// The offsets of Kafka's groups can be read as cursors, but only their coordinator changes them.
  private static func isOffset(_ name: String) -> Bool {
    KafkaGroupName.group(ofCursor: name).map(KafkaGroupName.isPrefix) ?? false
  }

  private func checkNames(in request: ListCursorsRequest) throws(OperationError) {
    for (field, name) in [("prefix", request.prefix), ("after", request.after)] {
      if Self.isOffset(name) { continue }
      guard name.isEmpty || ShortName.isValid(name) else { throw .invalid(field, Self.nameRule) }
    }
  }

  private func page(_ found: [(LogHandle, CursorState)], limit: Int) -> ListCursorsResponse {
    var response = ListCursorsResponse()
    response.cursors = found.prefix(limit).map { CursorInfo($1, of: $0) }
    response.more = found.count > limit
    return response
  }
}

extension CursorInfo {
  init(_ state: CursorState, of log: LogHandle) {
    self.init(state, of: log.explicitName)
    partitions = log.reportedPartitions
    lag = log.recordCount(from: state.nextOffset)
    lost = state.lost(before: log.offsets)
  }

  /// Without what depends on the log's records.
  init(_ state: CursorState, of log: String) {
    self.init()
    self.log = log
    logID = state.log
    name = state.name
    nextOffset = state.nextOffset
    revision = state.revision
    updatedUnixNano = state.updated
    metadata = state.metadata
  }
}
