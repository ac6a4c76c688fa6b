import ClusterProtocol
import CommitLog
import Maintenance
import ReplicaAccess
package import LogAPI
import Replication
import LogState
import Protobuf

/// Describing and listing logs.
extension LogServiceCore {
  @Sendable package func findOffset(_ request: FindOffsetRequest, _ attempt: ReaderThread.Attempt)
    throws(OperationError)
    -> FindOffsetResponse
  {
    let log = try partition(named: request.log)
    do throws(CommitLogError) {
      let found = try log.offset(at: request.timestampUnixNano, reach: attempt.reach)
      var response = FindOffsetResponse()
      response.offset = found.offset
      response.timestampUnixNano = found.timestamp ?? 0
      response.atEnd = found.timestamp == nil
      return response
    } catch {
      throw failure(of: error)
    }
  }

  /// Finds the first record with the highest timestamp.
  @Sendable package func findLatest(in name: String, _ attempt: ReaderThread.Attempt)
    throws(OperationError) -> FindOffsetResponse
  {
    let log: LogHandle = try log(named: name)
    do throws(CommitLogError) {
      var response: FindOffsetResponse = FindOffsetResponse()
      let found = try log.latestRecord(in: runner, reach: attempt.reach)
      (response.offset, response.timestampUnixNano) = found ?? (log.offsets.upperBound, 0)
      response.atEnd = found == nil
      return response
    } catch {
      throw failure(of: error)
    }
  }

  // MARK: - Descriptions

  @Sendable package func describeLog(_ request: DescribeLogRequest, _ attempt: ReaderThread.Attempt)
    throws(OperationError)
    -> LogInfo
  {
    let log =
      request.preview == nil && request.previewBeforeOffset > 0
      ? try partition(named: request.name, field: "name")
      : try log(named: request.name, field: "name")
    var info = describe(log, attempt)
    let change: LogSettings? = try request.preview?.settings(isNew: false, now: clock())
    guard change != nil || request.previewBeforeOffset > 0 else { return info }
    if let feature = change == nil ? "truncation" : change?.featureThatQueuesLack {
      try refuseQueue(log.name, lacking: feature)
    }
    if request.preview?.setsCompaction == true, log.id == 0 {
      throw OperationError(.log(.defaultNotCompacted))
    }
    do throws(CommitLogError) {
      var start: UInt64 = request.previewBeforeOffset
      if let change {
        start = try runner.previewStart(of: log.id, after: change, reach: attempt.reach)
      }
      info.previewed = true
      info.previewStartOffset = min(max(start, info.startOffset), info.endOffset)
      info.removedBeforePreview = log.removed.count(in: info.startOffset..<info.previewStartOffset)
      if let change, let named = runner.log(id: log.id) {
        try previewCompaction(of: named, after: change, in: &info, reach: attempt.reach)
      }
      return info
    } catch {
      throw failure(of: error)
    }
  }

  /// A preview of compaction holds up other reads from disk, so it examines only about this much of the log's end.
  private static let maxPreview: (records: UInt64, bytes: UInt64) = (500_000, 64 << 20)

  /// Counts nothing unless the change lets compaction remove more.
  private func previewCompaction(
    of log: NamedLog, after change: LogSettings, in info: inout LogInfo, reach: Reach
  ) throws(CommitLogError) {
    let old: LogSettings = log.settings
    let isEarlier: Bool =
      change.compactAfterMs != 0 && change.effectiveCompactAfterMs < old.effectiveCompactAfterMs
    let endsHold: Bool = change.retainForCursors < 0 && runner.retention(old).waitsForCursors
    guard old.compacts ? change.compact >= 0 && (isEarlier || endsHold) : change.compacts else {
      return
    }
    var change: LogSettings = change
    change.compact = 1
    let rest: Range<UInt64> = log.offsets.clamped(to: info.previewStartOffset..<UInt64.max)
    let recordBytes: UInt64 = max(1, log.bytes / max(1, log.records))
    let count: UInt64 = min(Self.maxPreview.records, Self.maxPreview.bytes / recordBytes)
    let start: UInt64 = log.removed.start(ofLast: count, in: rest)
    let preview: CompactionPreview = try CompactionPreview(
      of: log, after: change, from: start, LogReader(log: runner.log, reach: reach),
      runner.keyIndexBudget)
    info.previewRemovedRecords = preview.records
    info.previewIsPartial = preview.isPartial || start > rest.lowerBound
  }

  /// Default and maximum number of logs in a response.
  private static let logsPerPage = 1_000
  /// Clients accept 4 MiB. Only logs with labels of Kafka settings get there.
  private static let bytesPerPage: Int = 3 << 20

  /// - Parameter permits: whether the caller may describe a log.
  package func listLogs(
    _ request: ListLogsRequest, _ attempt: ReaderThread.Attempt, permits: (_ log: String) -> Bool
  ) throws(OperationError) -> ListLogsResponse {
    var response = ListLogsResponse()
    guard LogName.isLogPrefix(request.after) else {
      throw .invalid("after", "a log name has \(LogName.rule)")
    }
    guard LogName.isLogPrefix(request.prefix) else { return response }
    let limit = request.limit == 0 ? Self.logsPerPage : min(Int(request.limit), Self.logsPerPage)
    let found = logs(request.prefix, after: request.after, limit: limit + 1, permits: permits)
    var bytes: Int = 0
    for log in found.prefix(limit) where bytes < Self.bytesPerPage {
      let info: LogInfo = describe(log, attempt)
      bytes += info.serialized().count
      response.logs.append(info)
    }
    response.more = found.count > response.logs.count
    return response
  }

  package func describe(_ log: LogHandle, _ attempt: ReaderThread.Attempt) -> LogInfo {
    var info = LogInfo()
    info.name = log.name
    info.config = config(log.settings)
    (info.closed, info.isQueue) = (log.isClosed, log.isQueue)
    info.wasSet = log.settings.wasSet
    info.startOffset = log.offsets.lowerBound
    info.endOffset = log.offsets.upperBound
    info.stableOffset = info.endOffset
    info.graceRecords = runner.logs.named[id: log.id]?.graceRecords ?? 0
    if !log.isStable {
      // The transaction may have ended since `log` was looked up, so both fields come from the newer state.
      let table: LogTable = runner.logs.named
      info.stableOffset = min(
        info.endOffset, max(log.stableEnd, table[id: log.id]?.stableEnd ?? info.endOffset))
      if info.stableOffset < info.endOffset {
        info.openTransaction = oldestTransaction(holding: [log.id], in: table)
      }
    }
    log.describeStorage(in: &info, folderCreated: about.logCreated, attempt)
    var id = runner.log.identity.logInstanceID
    id.low ^= log.id
    info.instanceId = id.description
    return info
  }

  /// The settings in effect.
  package func config(of log: LogHandle) -> LogConfig { config(log.settings) }

  func config(_ settings: LogSettings) -> LogConfig {
    let (limits, waitsForCursors) = runner.retention(settings)
    var config = LogConfig(
      segmentBytes: Int64(about.segmentBytes), maxRecordBytes: UInt32(self.limits.recordBytes))
    for setting in LogSetting.all { config[setting] = setting.stored.effective(in: settings) }
    config.keepBatches = Toggle(settings.keepsBatches)
    // The server's configuration has the defaults of these.
    config.retentionBytes = limits.bytes == 0 ? -1 : Int64(clamping: limits.bytes)
    config.retentionMs = limits.age == 0 ? -1 : Int64(clamping: limits.age / 1_000_000)
    config.retainForCursors = Toggle(waitsForCursors)
    config.contentType = settings.contentType
    config.labels = settings.labels
    config.expiresUnixNano = settings.expires
    config.expireIdleMs = settings.idleMs
    config.partitions = settings.partitions
    return config
  }
}
