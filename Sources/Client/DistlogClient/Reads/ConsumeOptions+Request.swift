internal import LogAPI

extension ConsumeOptions {
  /// For a name as a request has it, where an empty one means the default log.
  package init(log: String) {
    self.init()
    if !log.isEmpty { self.log = log }
  }

  /// Whether the read goes by positions, not by offsets.
  package var readsSeveral: Bool { readsAllPartitions || !logs.isEmpty }

  package var hasFilter: Bool {
    !key.isEmpty || !keys.isEmpty || !tags.isEmpty || !withTags.isEmpty || after != nil
  }

  /// A server that is cut off from the others knows an old end of the log.
  var asksLeaderForEnd: Bool { stop == .end && !takesLocalEnd }

  func check() throws(DistlogError) {
    if logs.isEmpty { _ = try DistlogClient.target(log) }
    guard logs.isEmpty || logID == 0 else { throw .badOptions("logs excludes logID") }
    guard after == nil || start == .earliest else { throw .badOptions("after excludes start") }
    try checkForTopic()
  }

  func checkForTopic() throws(DistlogError) {
    guard readsAllPartitions else { return }
    try DistlogClient.requireTopic(log)
    guard logs.isEmpty else { throw .badOptions("readsAllPartitions excludes logs") }
    if case .cursor = start, !ownsCursor {
      throw .badOptions("only a Consumer can read all partitions from a cursor")
    }
  }

  func request(heartbeat: Duration) -> ConsumeRequest {
    var request = ConsumeRequest()
    request.log = LogName.isDefault(log) ? "" : log
    request.logID = logID
    request.history = history
    request.logs = logs
    request.wholeTopic = readsAllPartitions
    request.position = position
    request.maxRecords = maxRecords
    request.maxBytes = maxBytes
    request.consistency = isLinearizable || ownsCursor || asksLeaderForEnd ? .linearizable : .local
    request.onTruncated = lost == .skip ? .earliest : .fail
    request.keyFilter = key
    (request.keys, request.tags, request.withTags) = (keys, tags, withTags)
    (request.backward, request.limit, request.withGuard) = (isBackward, limit ?? 0, asksForGuard)
    let (seconds, attoseconds) = heartbeat.components
    request.heartbeatMs = UInt32(clamping: seconds * 1000 + attoseconds / 1_000_000_000_000_000)
    if let after { request.after = after.message } else { setStart(of: &request) }
    setStop(of: &request)
    return request
  }

  var asksForGuard: Bool {
    wantsGuard
      || prefersGuard && stop != .never && !readsSeveral && !ownsCursor && !takesLocalEnd
        && !isBackward
  }

  /// A request that returns the offset of the start position, but no records, because its stop offset is 0.
  func positionRequest() -> ConsumeRequest {
    var request = request(heartbeat: .zero)
    request.stop = .offset
    request.stopOffset = 0
    (request.backward, request.limit, request.withGuard) = (false, 0, false)
    if request.after.take() != nil { request.start = .earliest }
    if !startMoves {
      (request.keyFilter, request.keys, request.tags, request.withTags) = ([], [], [], [])
    }
    request.stableNext = start == .next
    return request
  }

  /// Whether the start position, such as `next`, may mean a different offset later. A read that may have to reconnect
  /// must therefore replace it with an offset when it begins.
  var startMoves: Bool {
    switch start {
    // The first message tells the position. The search for it may outlast a single call.
    case .latest where hasFilter && !isBackward, .tail where hasFilter && !isBackward: false
    case .cursor where ownsCursor: false
    // The first message of a read of several logs tells the position.
    case .latest, .next, .tail, .time, .cursor: !readsSeveral
    case .earliest, .offset: false
    }
  }

  /// Whether the read knows its logs only by name. A server that lags may have a deleted log under such a name.
  var hasOnlyNames: Bool {
    readsSeveral ? position.isEmpty : logID == 0 && !LogName.isDefault(log)
  }

  private func setStart(of request: inout ConsumeRequest) {
    switch start {
    case .earliest: request.start = .earliest
    case .latest: request.start = .latest
    case .next: request.start = .next
    case .tail(let count):
      request.start = .tail
      request.offset = count
    case .cursor(let name):
      request.start = .cursor
      request.cursor = name
    case .offset(let offset):
      request.start = .offset
      request.offset = offset
    case .time(let time):
      request.start = .timestamp
      request.startTimestampUnixNano = time
    }
  }

  private func setStop(of request: inout ConsumeRequest) {
    switch stop {
    case .never: request.stop = .never
    case .end: request.stop = .end
    case .offset(let offset):
      request.stop = .offset
      request.stopOffset = offset
    case .time(let time):
      request.stop = .timestamp
      request.stopTimestampUnixNano = time
    }
  }

  /// Makes the next request continue after `batch`. If the stop position is `end`, replaces it by the log's end offset
  /// at the time of the first batch.
  mutating func resume(after batch: RecordBatch) {
    guard !readsSeveral else { return position = batch.position }
    (logID, hadOnePartition) = (batch.logID, true)
    if after == nil {
      (start, history) = (.offset(batch.nextOffset), batch.history)
    } else {
      after = batch.guard ?? after
    }
    if stop == .end { stop = .offset(batch.endOffset) }
  }

  /// Like `resume(after:)`, for a batch of the read itself. A backward read keeps its start, and lowers its stop.
  mutating func advance(past batch: RecordBatch) {
    limit = limit.map { $0 - min($0, UInt64(batch.count)) }
    guard isBackward else { return resume(after: batch) }
    (logID, hadOnePartition, stop) = (batch.logID, true, .offset(batch.nextOffset))
  }

  /// Moves the start forward to `position`, up to which the server has read. With a key filter, that can be far beyond
  /// the last record returned. `earliest` becomes an offset, too: later it could lie beyond records that were not read.
  mutating func resume(at position: (offset: UInt64, history: UInt64)?) {
    guard !readsSeveral, !isBackward, after == nil, let position else { return }
    if case .offset(let offset) = start, position.offset < offset { return }
    start = .offset(position.offset)
    history = position.history
  }
}
