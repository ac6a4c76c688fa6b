internal import LogAPI
internal import Protobuf

extension DistlogClient {
  /// Appends each record to the partition of its key: all records or none. Errors mean the same as for one log.
  ///
  /// - Returns: the partition and offset of each record.
  @discardableResult
  public func produce(_ records: [Record], to topic: String, partitioner: Partitioner)
    async throws(DistlogError) -> [PartitionOffset]
  {
    try Self.requireTopic(topic)
    return try await produce(records, in: ProduceBatch(log: topic, partitioner: partitioner)).places
  }

  /// Returns a cursor over all partitions of a topic; nil if none has it. `nextOffset`, `lag` and `lost` are sums, in which
  /// a partition without the cursor counts as unread.
  public func cursor(_ name: String, inTopic topic: String) async throws(DistlogError) -> Cursor? {
    try Self.requireTopic(topic)
    var request: GetCursorRequest = GetCursorRequest(log: topic, name: name)
    request.wholeTopic = true
    let cursor: CursorInfo
    do {
      cursor = try await call(.getCursor, request.serialized())
    } catch {
      guard error.reason == .cursorNotFound else { throw error }
      return nil
    }
    return Cursor(cursor)
  }

  /// Returns the cursors of a topic whose names start with `prefix`, each over all partitions, by name.
  public func cursors(inTopic topic: String, prefix: String = "") async throws(DistlogError)
    -> [Cursor]
  {
    try Self.requireTopic(topic)
    var names: Set<String> = []
    for log in [topic, LogName.meant(by: topic) + "@*"] {
      let request: ListCursorsRequest = ListCursorsRequest(log: log, prefix: prefix, after: "")
      names.formUnion(try await cursors(request).map(\.name))
    }
    var found: [Cursor] = []
    for name in names.sorted() {
      if let cursor = try await cursor(name, inTopic: topic) { found.append(cursor) }
    }
    return found
  }

  /// Moves a cursor in all partitions of a topic, also back, or creates it. Stop its consumer first.
  @discardableResult
  public func moveCursor(_ name: String, inTopic topic: String, to start: ConsumeOptions.Start)
    async throws(DistlogError) -> Cursor
  {
    try await placeCursor(name, inTopic: topic, at: start, allowsRewind: true)
  }

  /// Deletes a cursor in all partitions of a topic.
  public func deleteCursor(_ name: String, inTopic topic: String) async throws(DistlogError) {
    try Self.requireTopic(topic)
    var request: DeleteCursorRequest = DeleteCursorRequest(
      log: LogName.meant(by: topic), name: name)
    request.wholeTopic = true
    let _: DeleteCursorResponse = try await callLeader(.deleteCursor, request.serialized())
  }

  /// Commits a cursor where it stands. It may be a plain one, which holds no partitions that are added later.
  func takeOver(_ first: Cursor, inTopic topic: String, orStartAt start: ConsumeOptions.Start)
    async throws(DistlogError) -> (cursor: Cursor, owesCommit: Bool)
  {
    let name: String = first.name
    var found: Cursor = first
    for _ in 0..<3 {
      do throws(DistlogError) {
        let taken: Cursor = try await placeCursor(
          name, inTopic: topic, at: .cursor(name), allowsRewind: false, takingOver: found)
        return (taken, false)
      } catch {
        // The read reports a loss itself, and needs no room on the server.
        if [.offsetTruncated, .diskFull, .tooManyFiles].contains(ErrorReason(error.reason)) {
          return (found, true)
        }
        guard [.revisionMismatch, .cursorNotFound].contains(ErrorReason(error.reason)) else {
          throw error
        }
      }
      guard let now = try await cursor(name, inTopic: topic) else {
        let new: Cursor = try await placeCursor(
          name, inTopic: topic, at: start, allowsRewind: false)
        return (new, false)
      }
      found = now
    }
    return (found, true)
  }

  func placeCursor(
    _ name: String, inTopic topic: String, at start: ConsumeOptions.Start, allowsRewind: Bool,
    takingOver found: Cursor? = nil
  ) async throws(DistlogError) -> Cursor {
    var options: ConsumeOptions = ConsumeOptions(log: topic)
    (options.start, options.stop) = (start, .end)
    (options.readsAllPartitions, options.isLinearizable) = (true, true)
    options.ownsCursor = found != nil
    guard let first = try await session(options).next(), first.count == 0 else {
      throw .unexpectedResponse("no position for the start of the read")
    }
    return try await commit(
      first.position, to: name, inTopic: topic, allowsRewind: allowsRewind,
      metadata: found?.metadata ?? "", expectedRevision: found?.revision)
  }

  func commit(
    _ position: [UInt8], to name: String, inTopic topic: String, allowsRewind: Bool = false,
    metadata: String = "", expectedRevision: UInt64? = nil
  ) async throws(DistlogError) -> Cursor {
    var request: CommitCursorRequest = CommitCursorRequest()
    (request.log, request.name, request.position) = (topic, name, position)
    request.expectedRevision = expectedRevision
    (request.allowRewind, request.metadata) = (allowsRewind, metadata)
    let cursor: CursorInfo = try await callLeader(
      .commitCursor, request.serialized(), isRepeatable: !allowsRewind)
    return Cursor(cursor)
  }

  package static func requireTopic(_ name: String) throws(DistlogError) {
    guard !name.isEmpty, !LogName.isValid(name) else { return }
    if let topic = TopicPartition(name)?.topic {
      throw .badOptions("\(name) is one partition; name \(topic)")
    }
    throw .badOptions(
      "\"\(name)\" is not the name of one whole topic, which has \(LogName.rule)")
  }
}

extension DistlogError {
  static func badOptions(_ message: String) -> DistlogError {
    DistlogError(.configuration, reason: .invalidArgument, message)
  }
}
