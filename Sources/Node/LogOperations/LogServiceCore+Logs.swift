import ClusterProtocol
import CommitLog
import GRPCWire
import GroupRunner
import LogAPI
import LogGroup
import LogState
import Protobuf

/// Finding, describing and listing logs. In these functions, a `NamedLog` that is nil stands for the default log.
extension LogServiceCore {
  /// The log that a request names, according to this server's committed state.
  /// - Parameter field: the field of the request that contains the name.
  func log(named name: String, field: String = "log") throws(Status) -> NamedLog? {
    if LogName.isDefault(name) { return nil }
    guard LogName.isValid(name), let log = runner.logs.named[name] else {
      throw .noSuchLog(name, field: field)
    }
    return log
  }

  /// Whether a log may exist although this server does not know it: it may have been created a moment ago.
  /// Only a leader can tell. If none is reached, the caller must not be told that the log does not exist.
  func mayBeNew(_ name: String) -> Bool {
    !LogName.isDefault(name) && LogName.isValid(name) && runner.logs.named[name] == nil
  }

  /// The offsets that may be read: from the start of the log to its last committed record.
  func available(_ log: NamedLog?) -> Range<UInt64> { log.map(runner.available) ?? available }

  /// Returns the offset of the first committed record at or after `time`, in nanoseconds since 1970. If there is none,
  /// returns the offset after the last committed record, without a timestamp. May wait for the disk.
  func findOffset(
    at time: UInt64, in log: NamedLog?
  ) throws(CommitLogError) -> (offset: UInt64, timestamp: UInt64?) {
    // The end of the log is read only once: if it were read again after the search, the result would skip records that
    // were committed meanwhile.
    let offsets = available(log)
    let found =
      if let log {
        try PartReader(runner.log.engine).offset(at: time, of: log.parts, from: offsets.lowerBound)
      } else {
        try runner.log.engine.offset(at: time, from: offsets.lowerBound, below: offsets.upperBound)
      }
    return (found?.offset ?? offsets.upperBound, found?.timestamp)
  }

  @Sendable func findOffset(_ request: FindOffsetRequest) throws(Status) -> FindOffsetResponse {
    let log = try log(named: request.log)
    do throws(CommitLogError) {
      let found = try findOffset(at: request.timestampUnixNano, in: log)
      var response = FindOffsetResponse()
      response.offset = found.offset
      response.timestampUnixNano = found.timestamp ?? 0
      response.atEnd = found.timestamp == nil
      return response
    } catch {
      throw status(of: error)
    }
  }

  // MARK: - Descriptions

  @Sendable func describeLog(_ request: DescribeLogRequest) throws(Status) -> LogInfo {
    let log = try log(named: request.name, field: "name")
    var info = describe(log)
    guard let change = try request.preview?.settings(isNew: false, now: validator.clock()) else {
      return info
    }
    do throws(CommitLogError) {
      let start = try runner.previewStart(of: log?.id ?? 0, after: change)
      info.previewed = true
      info.previewStartOffset = min(max(start, info.startOffset), info.endOffset)
      return info
    } catch {
      throw status(of: error)
    }
  }

  /// Default and maximum number of logs in a response.
  private static let logsPerPage = 1_000

  /// - Parameter permits: whether the caller may describe a log.
  func listLogs(
    _ request: ListLogsRequest, permits: (_ log: String) -> Bool
  ) throws(Status) -> ListLogsResponse {
    var response = ListLogsResponse()
    guard LogName.isPrefix(request.after) else {
      throw .invalid("after", "a log name has \(LogName.rule)")
    }
    guard LogName.isPrefix(request.prefix) else { return response }
    let limit = request.limit == 0 ? Self.logsPerPage : min(Int(request.limit), Self.logsPerPage)
    var found: [NamedLog?] = []
    runner.logs.named.forEach(request.prefix, after: request.after) { log in
      if permits(log.name) { found.append(log) }
      return found.count <= limit
    }
    let name = LogName.default
    if name.hasPrefix(request.prefix), name > request.after, permits(name) {
      found.insert(nil, at: found.firstIndex { $0?.name ?? "" > name } ?? found.count)
    }
    response.logs = found.prefix(limit).map(describe)
    response.more = found.count > limit
    return response
  }

  func describe(_ named: NamedLog?) -> LogInfo {
    let (log, available) = (runner.log, available(named))
    let settings = named?.settings ?? runner.status.settings
    var info = LogInfo()
    info.name = named?.name ?? LogName.default
    info.config = config(settings)
    info.closed = settings.isClosed
    info.startOffset = available.lowerBound
    info.endOffset = available.upperBound
    var id = log.identity.logInstanceID
    if let named {
      id.low ^= named.id
      info.bytes = named.bytes
      info.createdUnixNano = named.created
      info.firstTimestampUnixNano = available.isEmpty ? 0 : named.start.time
      info.lastTimestampUnixNano = available.isEmpty ? 0 : named.lastTime
    } else {
      info.bytes = runner.defaultBytes
      info.segments = UInt32(log.segmentCount)
      info.createdUnixNano = about.logCreated
      // If a segment is unreadable, only these times are missing. Reads of its records report the damage.
      let first =
        runner.logs.named.wasUsed
        ? try? log.lastLogTime(below: min(available.lowerBound + 1, available.upperBound))
        : try? log.firstLogTime()
      info.firstTimestampUnixNano = first ?? 0
      info.lastTimestampUnixNano = (try? log.lastLogTime(below: available.upperBound)) ?? 0
    }
    info.instanceId = id.description
    return info
  }

  private func config(_ settings: LogSettings) -> LogConfig {
    let (limits, waitsForCursors) = runner.retention(settings)
    var config = LogConfig(
      retentionBytes: limits.bytes == 0 ? -1 : Int64(clamping: limits.bytes),
      retentionMs: limits.age == 0 ? -1 : Int64(clamping: limits.age / 1_000_000),
      segmentBytes: Int64(about.segmentBytes), maxRecordBytes: UInt32(self.limits.recordBytes),
      retainForCursors: Toggle(waitsForCursors))
    config.retentionRecords = settings.retentionRecords > 0 ? settings.retentionRecords : -1
    config.readOnly = Toggle(settings.readOnly > 0)
    config.contentType = settings.contentType
    config.labels = settings.labels
    config.expiresUnixNano = settings.expires
    config.expireIdleMs = settings.idleMs
    return config
  }
}
