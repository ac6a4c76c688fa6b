internal import LogAPI
internal import Protobuf

/// The records for one of the logs of `DistlogClient.produceAll`.
public struct Append: Sendable, Equatable {
  /// The log's name.
  public var log: String
  /// At least one.
  public var records: [Record]
  /// The offset that the first record must get; nil for any.
  public var expectedOffset: UInt64?
  /// Conditions on `log`. If one fails, no log gets its records.
  public var guards: [Guard]

  /// Creates an append of `records` to `log`.
  public init(
    _ records: [Record], to log: String, expectedOffset: UInt64? = nil, guards: [Guard] = []
  ) {
    self.records = records
    self.log = log
    self.expectedOffset = expectedOffset
    self.guards = guards
  }
}

extension DistlogClient {
  /// Appends records to several logs: to all or to none. Consumers of several logs get them one after the other.
  ///
  /// After an error with `isOutcomeUnknown`, they may be in the logs. With an expected offset the call can be repeated
  /// safely: it then fails with the reason OFFSET_MISMATCH if they are. Guards work as in `produce(_:to:guards:)`.
  ///
  /// - Parameter appends: each for another log; at most 1,000 logs, 10,000 records and 1 MiB.
  /// - Returns: an acknowledgement for each append, in their order.
  @discardableResult
  public func produceAll(_ appends: [Append]) async throws(DistlogError) -> [Acknowledgement] {
    var batches: [ProduceBatch] = []
    for append in appends {
      let batch = ProduceBatch(log: try Self.target(append.log))
      for record in append.records {
        batch.append(configuration.addsTraceHeaders ? record.withTraceContext() : record)
      }
      batch.expectedOffset = append.expectedOffset
      batch.guards = append.guards
      batches.append(batch)
    }
    return try await write(
      batches, by: .produceAll, isIdempotent: appends.contains { !$0.guards.isEmpty })
  }

  /// Creates a log. Throws an error with the reason LOG_EXISTS if it exists, unless `ifNotExists` is true.
  ///
  /// - Parameters:
  ///   - name: 1 to 249 characters of A-Z a-z 0-9 . _ -
  ///   - options: the log's settings.
  ///   - contentType: what the records' values are, for their readers. It cannot be changed later.
  ///   - ifNotExists: whether an existing log counts as success, if it has the given settings. Once it was updated, only its
  ///     index, compaction and content type must be the same.
  @discardableResult
  public func createLog(
    _ name: String, _ options: LogOptions = LogOptions(), contentType: String = "",
    ifNotExists: Bool = false
  ) async throws(DistlogError) -> LogDescription {
    var request = CreateLogRequest()
    request.name = name
    request.config = options.config
    request.config?.contentType = contentType
    request.ifNotExists = ifNotExists
    try options.refuseZeros()
    let info: LogInfo = try await callLeader(
      .createLog, request.serialized(), isRepeatable: ifNotExists)
    let log = LogDescription(info)
    let kept: [String] =
      ifNotExists
      ? options.differences(from: log, contentType: contentType, wasSet: info.wasSet) : []
    guard kept.isEmpty else {
      throw DistlogError(
        .server, reason: .logExists,
        "the log \"\(name)\" exists with other settings: \(kept.joined(separator: ", "))",
        hint: "leave these settings out, or change the log with `log set` or updateLog")
    }
    return log
  }

  /// Changes the settings of a log on every server.
  @discardableResult
  public func updateLog(_ name: String, _ options: LogOptions) async throws(DistlogError)
    -> LogDescription
  {
    try options.refuseZeros()
    let request = UpdateLogRequest(
      name: name.isEmpty ? LogName.default : name, config: options.config)
    let info: LogInfo = try await changeLog(name, .updateLog, request)
    if options.isIndexed == true, let config = info.config,
      config.retentionBytes > 0 && options.retentionBytes == nil
        || config.retentionMs > 0 && options.retentionMilliseconds == nil
    {
      warnings.say(
        "the log \"\(name)\" keeps the retention that was in force as its own, so histories expire; "
          + "for an event store, run `log set \(name) --retention-age none --retention-bytes none`")
    }
    return LogDescription(info)
  }

  /// Closes a log for good: it takes no more records, and reads that follow it end at its last one.
  @discardableResult
  public func closeLog(_ name: String) async throws(DistlogError) -> LogDescription {
    LogDescription(try await changeLog(name, .closeLog, CloseLogRequest(name: name)))
  }

  /// Permanently deletes a log with its partitions, records and cursors.
  public func deleteLog(_ name: String) async throws(DistlogError) {
    let _: DeleteLogResponse = try await callLeader(
      .deleteLog, DeleteLogRequest(name: name).serialized())
  }

  /// Returns the logs whose names start with `prefix` and that the access rules let this client describe, by name.
  public func logs(prefix: String = "") async throws(DistlogError) -> [LogDescription] {
    var request = ListLogsRequest(prefix: prefix)
    var logs: [LogDescription] = []
    while true {
      let response: ListLogsResponse = try await askLeaderFirst(.listLogs, request.serialized()) {
        _ in true
      }
      logs += response.logs.map { LogDescription($0) }
      guard response.more, let last = response.logs.last?.name, last > request.after else {
        return logs
      }
      request.after = last
    }
  }

  static let emptyName: String = "the log's name is empty; the default log has the name \"default\""

  /// The name that a write has in its request, where the default log needs none. Throws if `log` is empty, as a setting is
  /// that nobody has set.
  static func target(_ log: String) throws(DistlogError) -> String {
    guard !log.isEmpty else { throw .invalidArgument(emptyName) }
    return log == LogName.default ? "" : log
  }

  /// Makes a change that has no further effect if it is made twice. After an unknown outcome it is repeated, unless the
  /// name has come to mean another log. A caller without the right `describe` cannot know that, and gets the error.
  func changeLog(
    _ name: String, _ method: LogMethod, _ request: some ProtobufMessage
  ) async throws(DistlogError) -> LogInfo {
    _ = try Self.target(name)
    let limit: ContinuousClock.Instant = .now + configuration.timeout
    func instance(waitsForServer: Bool) async throws(DistlogError) -> String? {
      do {
        let info: LogInfo = try await callLeader(
          path: LogMethod.describeLog.path, DescribeLogRequest(name: name).serialized(),
          isRepeatable: waitsForServer, before: limit, mayRepeat: { true })
        return info.instanceId
      } catch {
        guard !error.isTransient else { throw error }
        return nil
      }
    }
    let meant: String? = try await instance(waitsForServer: false)
    var isInDoubt: Bool = false
    do {
      return try await callLeader(
        path: method.path, request.serialized(), isRepeatable: false, before: limit
      ) {
        isInDoubt = true
        guard let meant else { return false }
        return (try? await instance(waitsForServer: true)) == meant
      }
    } catch {
      guard isInDoubt || error.isOutcomeUnknown else { throw error }
      var failure: DistlogError = error
      failure.isOutcomeUnknown = true
      failure.hint =
        "the change may have taken effect, or still do so: check `cluster health`, then `log show`"
      throw failure
    }
  }
}
