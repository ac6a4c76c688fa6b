import GRPCWire
import LogAPI
import LogOperations
import RPC
import Terms

/// Translates the request of Consume and ConsumeStream.
extension ConsumeRequest: ReadMessage {
  func read(_ context: ReadContext, _ loop: GRPCLoop, _ call: ServerCall) throws(OperationError)
    -> any RunningRead
  {
    let isStream = call.shape == .serverStreaming
    var limits = messageLimits(loop.core.limits, isStream: isStream)
    // A client that knows only `key_filter` would take an empty message for offset 0.
    let hasTerms: Bool = !keys.isEmpty || !tags.isEmpty || !withTags.isEmpty || after != nil
    guard logs.isEmpty, !wholeTopic else {
      let request = try severalLogs(isStream: isStream)
      if let refusal = call.refusal(on: request.selection.names.sorted()) {
        throw OperationError(refusal)
      }
      let source = try OrderSource(request, limits, context)
      return ReadCall(
        source, OrderReply(self), idleMs: heartbeatMs, takesEmptyHeartbeats: hasTerms, loop, call)
    }
    if let refusal = call.refusal(on: [LogName.meant(by: log)]) { throw OperationError(refusal) }
    // The reply makes a message of each record, and repeats the guard in each.
    if isStream, limits.records == 1 {
      let named: [[UInt8]] = after.map { $0.keys + $0.tags } ?? keys + tags + [keyFilter]
      let repeated: Int = wantsGuard ? named.reduce(0) { $0 + $1.count } : 0
      let fitting: Int = loop.core.limits.responseBytes / max(1, repeated)
      limits.records = max(1, min(fitting, loop.core.limits.batchRecords))
    }
    return ReadCall(
      LogSource(try oneLog(isStream: isStream), limits, context),
      ConsumeReply(self, isStream: isStream), idleMs: isStream ? heartbeatMs : waitMs,
      takesEmptyHeartbeats: hasTerms, loop, call)
  }

  private func messageLimits(_ limits: ServiceLimits, isStream: Bool) -> BatchLimits {
    let defaultBytes = isStream ? limits.streamMessageBytes : limits.responseBytes
    // If each message has one record, a higher limit would only make the server read more at a time.
    let most = maxRecords <= 1 ? defaultBytes : limits.responseBytes
    return BatchLimits(
      records: max(1, Int(maxRecords)),
      bytes: maxBytes == 0 ? defaultBytes : min(Int(maxBytes), most))
  }

  func oneLog(isStream: Bool) throws(OperationError) -> ReadRequest {
    guard position.isEmpty else {
      throw .invalid("position", "only with `logs` or `whole_topic`: one log is read by offset")
    }
    var request = ReadRequest(log, from: .earliest)
    switch stop {
    case .never: break
    case .end: request.stop = .end
    case .offset: request.stop = .offset(stopOffset)
    case .timestamp: request.stop = .time(stopTimestampUnixNano)
    default: throw .invalid("stop", "\(stop.rawValue) is not a StopAt")
    }
    switch consistency {
    case .local: break
    case .linearizable: request.consistency = .linearizable
    default: throw .invalid("consistency", "\(consistency.rawValue) is not a ReadConsistency")
    }
    switch start {
    case .earliest: break
    case .offset: request.start = .offset(HistoryOffset(offset, history: history))
    case .latest: request.start = .tail(1)
    case .next:
      request.start = .end
      // Clients of 1.2 ask for the log's end in this way, and stop their reads there.
      request.startsAfterOpen = !isStream && stop == .offset && stopOffset == 0 && !stableNext
    case .tail: request.start = .tail(offset)
    case .timestamp: request.start = .time(startTimestampUnixNano)
    case .cursor: request.start = .cursor(cursor)
    default: throw .invalid("start", "\(start.rawValue) is not a StartFrom")
    }
    request.onLoss =
      switch onTruncated {
      case .fail: .fail
      case .earliest: .skipToEarliest
      case .next: .skipToEnd
      default: .failWith(.invalid("on_truncated", "\(onTruncated.rawValue) is not an OnTruncated"))
      }
    (request.logID, request.terms, request.omitsValues) = (logID, try terms(), omitValues)
    (request.isBackward, request.limit) = (backward, limit == 0 ? nil : limit)
    request.extent = isStream ? .stream : .oneBatch
    if let after {
      guard start == .offset, offset == 0, !backward else {
        throw .invalid("after", "cannot be combined with `start`, `offset` or `backward`")
      }
      request.start = .after(after)
    }
    guard wantsGuard else { return request }
    guard !request.terms.isEmpty else { throw .invalid("with_guard", "needs a key or a tag") }
    (request.wantsGuard, request.consistency) = (true, .linearizable)
    return request
  }

  var wantsGuard: Bool { withGuard || after != nil }

  private func terms() throws(OperationError) -> TermSet {
    let named: TermSet =
      keys.isEmpty && tags.isEmpty
      ? TermSet(key: keyFilter)
      : try TermSet(keys: keyFilter.isEmpty ? keys : keys + [keyFilter], tags: tags)
    guard let after else { return try named.narrowed(checking: withTags) }
    return try after.terms(matching: named, with: withTags)
  }

  private func severalLogs(isStream: Bool) throws(OperationError) -> OrderRequest {
    let option = wholeTopic ? "whole_topic" : "logs"
    guard isStream else { throw .invalid(option, "only ConsumeStream reads several logs") }
    let excluded: [(String, Bool)] =
      wholeTopic
      ? [
        ("logs", !logs.isEmpty), ("log_id", logID != 0 && !continuesOneLog),
        ("history", history != nil && !continuesOneLog),
        ("offset", offset != 0 && start != .tail && !continuesOneLog),
      ]
      : [
        ("log", !log.isEmpty), ("log_id", logID != 0), ("offset", offset != 0),
        ("cursor", !cursor.isEmpty), ("key_filter", !keyFilter.isEmpty),
        ("omit_values", omitValues), ("keys", !keys.isEmpty), ("tags", !tags.isEmpty),
        ("with_tags", !withTags.isEmpty),
      ]
    let ofOneLog: [(String, Bool)] = [
      ("backward", backward), ("limit", limit != 0), ("with_guard", withGuard),
      ("after", after != nil),
    ]
    for (field, isInvalid) in excluded + ofOneLog where isInvalid {
      throw .invalid(field, "cannot be combined with `\(option)`")
    }
    let first = try orderStart()
    for (field, isValid, valid) in [
      ("stop", [.never, .end].contains(stop), "STOP_NEVER or STOP_END"),
      (
        "on_truncated", [.fail, .earliest].contains(onTruncated),
        "ON_TRUNCATED_FAIL or ON_TRUNCATED_EARLIEST"
      ),
      (
        "consistency", [.local, .linearizable].contains(consistency),
        "READ_LOCAL or READ_LINEARIZABLE"
      ),
    ] where !isValid {
      throw .invalid(field, "with `\(option)`, it must be \(valid)")
    }
    var request = OrderRequest(
      try wholeTopic ? LogSelection(topic: log) : LogSelection(reading: logs))
    (request.start, request.terms, request.omitsValues) = (first, try terms(), omitValues)
    request.position = position
    request.stopsAtEnd = stop == .end
    request.isLinearizable = consistency == .linearizable
    request.skipsLoss = onTruncated != .fail
    request.reportsAllGaps = heartbeatMs > 0
    return request
  }

  /// Whether the request goes on with a read that has ended because its topic has grown.
  private var continuesOneLog: Bool { wholeTopic && start == .offset && logID != 0 }

  private func orderStart() throws(OperationError) -> OrderRequest.Start {
    guard cursor.isEmpty || start == .cursor else {
      throw .invalid("cursor", "only with START_CURSOR")
    }
    switch start {
    case .offset where continuesOneLog:
      return .firstPartition(HistoryOffset(offset, history: history), log: logID)
    case .offset, .earliest: return .earliest
    case .next: return .end
    case .timestamp: return .time(startTimestampUnixNano)
    case _ where !wholeTopic:
      throw .invalid(
        "start", "with `logs`, it must be START_EARLIEST, START_NEXT or START_TIMESTAMP")
    case .latest: return .tail(1)
    case .tail: return .tail(offset)
    case .cursor: return .cursor(cursor)
    default: throw .invalid("start", "\(start.rawValue) is not a StartFrom")
    }
  }
}
