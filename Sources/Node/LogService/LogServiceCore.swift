package import CommitLog
import GRPCWire
import LogAPI
import LogGroup
import NIOCore
import RPC
package import GroupRunner

/// The parts that all calls of the log service share: log, limits, clock and reader threads.
package final class LogServiceCore: Sendable {
  package let runner: GroupRunner
  package let limits: ServiceLimits
  package let about: ServerDescription
  let cluster: any ClusterOperations
  private let statusAnswers = SharedAnswer<StatusResponse>()
  /// Thread that runs reads which may wait for the disk.
  let coldReads: ReaderThread
  /// Runs reads that must decode each record, on a separate thread.
  let scans: FilteredScan
  let validator: RequestValidator
  /// Nil if tracing is off.
  let tracer: Tracer?
  let cursorRate = CursorRateLimit()
  /// Called with the times that a batch of write requests took, when its outcome is known. Runs on the event loop that
  /// received the batch.
  let onWrite: @Sendable (WriteTimes) -> Void

  /// - Parameters:
  ///   - coldReads: a thread that may wait for the disk; not the one that writes the log.
  ///   - scans: a thread for reads that decode each record.
  ///   - clock: returns the current time in nanoseconds since 1970.
  package init(
    _ runner: GroupRunner, limits: ServiceLimits, about: ServerDescription,
    cluster: any ClusterOperations, coldReads: DiskThread, scans: DiskThread,
    clock: @escaping @Sendable () -> UInt64,
    onWrite: @escaping @Sendable (WriteTimes) -> Void = { _ in }
  ) {
    self.onWrite = onWrite
    self.runner = runner
    tracer = runner.tracer
    self.limits = limits
    self.about = about
    self.cluster = cluster
    self.coldReads = ReaderThread(coldReads)
    self.scans = FilteredScan(runner.log, on: ReaderThread(scans))
    validator = RequestValidator(limits: limits, clock: clock)
  }

  /// The offset after the last committed record. Only records below it may be read.
  var committedEnd: UInt64 { runner.committedEnd }

  /// The offsets that may be read: from the start of the log to the last committed record.
  var available: Range<UInt64> {
    let start = runner.log.offsets.lowerBound
    return start..<max(start, runner.committedEnd)
  }

  /// The status with which a server that is not a member refuses reads and writes; nil if it serves them.
  var memberRefusal: Status? {
    guard !runner.isMember else { return nil }
    return .notMember(others: runner.members().map(\.address))
  }

  /// The status that refuses a call for another cluster, whose server had this address before; nil for all other calls.
  func clusterRefusal(_ call: ServerCall) -> Status? {
    guard !call.metadata.isEmpty, let expected = call.metadata["distlog-cluster"],
      expected != about.clusterID
    else { return nil }
    return Status(
      .unavailable, "\(about.nodeID) belongs to another cluster, \(about.clusterID)",
      reason: "CLUSTER_MISMATCH")
  }

  /// Returns the offset of the first committed record at or after `time`, in nanoseconds since 1970. If there is none,
  /// returns the offset after the last committed record, without a timestamp. May wait for the disk.
  func findOffset(
    at time: UInt64
  ) throws(CommitLogError) -> (offset: UInt64, timestamp: UInt64?) {
    // The end of the log is read only once: if it were read again after the search, the result would skip records that
    // were committed meanwhile.
    let end = available.upperBound
    guard let found = try runner.log.offset(at: time, below: end) else { return (end, nil) }
    return found
  }

  @Sendable func findOffset(_ request: FindOffsetRequest) -> Result<FindOffsetResponse, Status> {
    guard LogName.isDefault(request.log) else { return .failure(.noSuchLog(request.log)) }
    do throws(CommitLogError) {
      let found = try findOffset(at: request.timestampUnixNano)
      var response = FindOffsetResponse()
      response.offset = found.offset
      response.timestampUnixNano = found.timestamp ?? 0
      response.atEnd = found.timestamp == nil
      return .success(response)
    } catch {
      return .failure(status(of: error))
    }
  }

  /// Returns the status for a failed read. If the log is damaged, this also starts its repair.
  func status(of error: CommitLogError) -> Status {
    runner.noteDamage(error)
    return Status(error)
  }

  // MARK: - Descriptions

  /// Returns the status of all servers. Simultaneous calls share one request to the other servers.
  func clusterStatus(_ request: GetStatusRequest) async -> Result<StatusResponse, Status> {
    guard LogName.isDefault(request.log) else { return .failure(.noSuchLog(request.log)) }
    let answer = await statusAnswers.next { [cluster] in await cluster.status() }
    // `answer` is nil if the call was cancelled.
    return answer.map { .success($0) } ?? .failure(.deadlineExceeded)
  }

  @Sendable func describeLog(_ request: DescribeLogRequest) -> Result<LogInfo, Status> {
    LogName.refusal(name: request.name).map { .failure($0) } ?? .success(describeLog())
  }

  @Sendable func listLogs(_ request: ListLogsRequest) -> Result<ListLogsResponse, Status> {
    var response = ListLogsResponse()
    if LogName.default.utf8.starts(with: request.prefix.utf8) { response.logs = [describeLog()] }
    return .success(response)
  }

  func describeLog() -> LogInfo {
    let log = runner.log
    let available = available
    var info = LogInfo()
    info.name = LogName.default
    let retention = runner.retention
    info.config = LogConfig(
      retentionBytes: retention.bytes == 0 ? -1 : Int64(clamping: retention.bytes),
      retentionMs: retention.age == 0 ? -1 : Int64(clamping: retention.age / 1_000_000),
      segmentBytes: Int64(about.segmentBytes), maxRecordBytes: UInt32(limits.recordBytes),
      retainForCursors: Toggle(runner.retainsForCursors))
    info.startOffset = available.lowerBound
    info.endOffset = available.upperBound
    info.bytes = log.sizeBytes
    info.segments = UInt32(log.segmentCount)
    info.createdUnixNano = about.logCreated
    // If a segment is unreadable, only these times are missing. Reads of its records report the damage.
    info.firstTimestampUnixNano = ((try? log.firstLogTime()) ?? nil) ?? 0
    info.lastTimestampUnixNano = ((try? log.lastLogTime(below: available.upperBound)) ?? nil) ?? 0
    info.instanceId = log.identity.logInstanceID.description
    return info
  }

  func servers(_ request: GetServersRequest) -> Result<GetServersResponse, Status> {
    guard LogName.isDefault(request.log) else { return .failure(.noSuchLog(request.log)) }
    return .success(servers(includeLearners: request.includeLearners))
  }

  func servers(includeLearners: Bool) -> GetServersResponse {
    let status = runner.status
    let members = runner.members(status)
    var response = GetServersResponse()
    response.servers = members.compactMap { member in
      guard includeLearners || !member.isLearner else { return nil }
      var server = Server()
      server.id = member.name
      server.rpcAddr = member.isOwn ? about.advertisedAddress : member.address
      server.isLeader = member.isLeader
      server.role = member.isLearner ? .learner : .voter
      server.reachable = member.isReachable
      if member.isOwn { server.appliedIndex = status.appliedIndex }
      return server
    }
    response.version = status.membershipIndex
    response.term = status.term
    response.clusterId = about.clusterID
    response.leaderId = members.first(where: \.isLeader)?.name ?? ""
    return response
  }
}

/// How long a batch of write requests took, in nanoseconds.
package struct WriteTimes: Sendable {
  package let requests: Int
  /// Time from the receipt of the requests until they were passed to the disk.
  package let queued: UInt64
  /// Time from when the requests were passed to the disk until a majority of the servers had stored them.
  package let committed: UInt64
}

/// Facts about this server that it reports to clients.
package struct ServerDescription: Sendable {
  package let nodeID: String
  package let clusterID: String
  /// The host:port that clients connect to.
  package let advertisedAddress: String
  package let segmentBytes: Int
  /// When this server's data folder was created, in nanoseconds since 1970; 0 if unknown.
  package let logCreated: UInt64

  package init(
    nodeID: String, clusterID: String, advertisedAddress: String, segmentBytes: Int,
    logCreated: UInt64
  ) {
    self.segmentBytes = segmentBytes
    self.logCreated = logCreated
    self.nodeID = nodeID
    self.clusterID = clusterID
    self.advertisedAddress = advertisedAddress
  }
}
