internal import LogAPI
internal import Protobuf

/// A cursor: the position of a consumer in a log, which the cluster stores under a name.
public struct Cursor: Sendable, Equatable {
  /// The name that the consumer has chosen.
  public var name: String
  /// The log's name.
  public var log: String
  /// The `ConsumeOptions.logID` of that log. A server that lags may still have an earlier log of the same name.
  public var logID: UInt64
  /// The offset of the next record to read.
  public var nextOffset: UInt64
  /// Grows with each commit, and is never used again. `commit` can require it to be unchanged.
  public var revision: UInt64
  /// When the position was last committed, in nanoseconds since 1970.
  public var updated: UInt64
  /// Number of records in the log that the consumer has not passed yet.
  public var lag: UInt64
  /// Number of records that were deleted before the consumer passed them.
  public var lost: UInt64
  /// Text that was committed with the position. `Consumer` stores a random id there.
  public var metadata: String
  /// For a cursor over a whole topic: that of each partition, in order. The revision is 0 where there is none yet.
  public var partitions: [Cursor]
  /// The number of partitions of the log's topic; may be 0 if it has only one.
  let partitionCount: UInt32

  init(_ cursor: CursorInfo) {
    name = cursor.name
    log = cursor.log
    logID = cursor.logID
    nextOffset = cursor.nextOffset
    revision = cursor.revision
    updated = cursor.updatedUnixNano
    lag = cursor.lag
    lost = cursor.lost
    metadata = cursor.metadata
    partitions = cursor.partitionCursors.map { Cursor($0) }
    partitionCount = cursor.partitions
  }
}

// MARK: - Cursors
extension DistlogClient {
  /// Returns the newest committed state of a cursor; nil if there is no such cursor. For the name of a topic with several
  /// partitions, this is `cursor(_:inTopic:)`.
  public func cursor(
    _ name: String, in log: String = ""
  ) async throws(DistlogError) -> Cursor? {
    do {
      return try await cursor(name, inPartition: log)
    } catch {
      guard error.reason == .partitionNeeded else { throw error }
      return try await cursor(name, inTopic: log)
    }
  }

  /// Whether a cursor's log is a topic with several partitions, named as a whole. Needs only the right to use the cursor.
  package func spansPartitions(cursor name: String, in log: String) async throws(DistlogError)
    -> Bool
  {
    guard LogName.isPlain(log), !LogName.isDefault(log) else { return false }
    do {
      _ = try await cursor(name, inPartition: log)
      return false
    } catch {
      guard error.reason == .partitionNeeded else { throw error }
      return true
    }
  }

  /// Throws PARTITION_NEEDED for the name of a topic with several partitions.
  func cursor(_ name: String, inPartition log: String) async throws(DistlogError) -> Cursor? {
    do {
      let cursor: CursorInfo = try await call(
        .getCursor, GetCursorRequest(log: log, name: name).serialized())
      return Cursor(cursor)
    } catch {
      guard error.reason == .cursorNotFound else { throw error }
      return nil
    }
  }

  /// Returns the cursors whose names start with `prefix`, sorted by log and name. For the name of a topic with several
  /// partitions, this is `cursors(inTopic:prefix:)`.
  ///
  /// A `log` that ends with "*" stands for all logs whose names begin with the text before it, as far as the access rules
  /// let this client see their cursors.
  public func cursors(
    in log: String = "", prefix: String = ""
  ) async throws(DistlogError) -> [Cursor] {
    let request = ListCursorsRequest(log: log, prefix: prefix, after: "")
    let found: [Cursor] = try await cursors(request)
    guard request.logPrefix == nil, LogName.isPlain(log), found.first?.partitionCount ?? 0 > 1
    else { return found }
    return try await cursors(inTopic: log, prefix: prefix)
  }

  func cursors(_ first: ListCursorsRequest) async throws(DistlogError) -> [Cursor] {
    var (request, found) = (first, [Cursor]())
    while true {
      if let last = found.last { (request.afterLog, request.after) = (last.log, last.name) }
      let page: ListCursorsResponse = try await askLeaderFirst(
        .listCursors, request.serialized()
      ) { _ in true }
      found += page.cursors.map { Cursor($0) }
      guard page.more, !page.cursors.isEmpty else { return found }
    }
  }

  /// Moves a cursor, or creates it. `Consumer` does this by itself.
  ///
  /// - Parameters:
  ///   - offset: the offset of the next record to read.
  ///   - name: the cursor's name: 1 to 128 letters, digits, dots, dashes and underscores.
  ///   - log: the log's name; empty for the default log. Of several partitions, one, such as `orders@0`.
  ///   - expectedRevision: throws REVISION_MISMATCH if the cursor has another revision; 0: if it exists; nil: never.
  ///   - allowsRewind: whether the cursor may move back. If not, that throws CURSOR_REWIND.
  ///   - metadata: any text of up to 256 bytes.
  @discardableResult
  public func commit(
    _ offset: UInt64, to name: String, in log: String = "", expectedRevision: UInt64? = nil,
    allowsRewind: Bool = false, metadata: String = ""
  ) async throws(DistlogError) -> Cursor {
    try await commit(
      offset, history: nil, to: name, in: log, expectedRevision: expectedRevision,
      allowsRewind: allowsRewind, metadata: metadata)
  }

  /// - Parameter history: of the batch that led to `offset`.
  func commit(
    _ offset: UInt64, history: UInt64?, to name: String, in log: String, expectedRevision: UInt64?,
    allowsRewind: Bool = false, metadata: String
  ) async throws(DistlogError) -> Cursor {
    var request = CommitCursorRequest()
    request.history = history
    request.log = log
    request.name = name
    request.nextOffset = offset
    request.expectedRevision = expectedRevision
    request.allowRewind = allowsRewind
    request.metadata = metadata
    let cursor: CursorInfo = try await callLeader(
      .commitCursor, request.serialized(), isRepeatable: request.isIdempotent)
    return Cursor(cursor)
  }

  /// Deletes a cursor; with a topic's name, in all partitions. A consumer with its name then starts again at the oldest record.
  public func deleteCursor(_ name: String, in log: String = "") async throws(DistlogError) {
    if try await spansPartitions(cursor: name, in: log) {
      return try await deleteCursor(name, inTopic: log)
    }
    let request = DeleteCursorRequest(log: log.isEmpty ? LogName.default : log, name: name)
    let _: DeleteCursorResponse = try await callLeader(.deleteCursor, request.serialized())
  }

  /// The offset that a start position means now.
  package func offset(
    of start: ConsumeOptions.Start, in log: String
  ) async throws(DistlogError) -> UInt64 {
    try await locate(start, in: log).nextOffset
  }

  /// The offset after a log's last record. Unlike the start `next`, it counts those of open transactions.
  package func endOffset(of log: String) async throws(DistlogError) -> UInt64 {
    try await locate(.next, in: log).endOffset
  }

  private func locate(
    _ start: ConsumeOptions.Start, in log: String
  ) async throws(DistlogError) -> ConsumeResponse {
    var options = ConsumeOptions()
    options.log = log
    options.start = start
    // A server that is cut off from the others knows an old end of the log.
    options.isLinearizable = true
    let request = options.positionRequest().serialized()
    return try await call(.consume, request)
  }
}
