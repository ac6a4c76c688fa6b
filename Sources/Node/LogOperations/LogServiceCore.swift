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

  /// The offsets that may be read of the default log.
  var available: Range<UInt64> { runner.available }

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

  /// Returns the status for a failed read. If the log is damaged, this also starts its repair.
  func status(of error: CommitLogError) -> Status {
    runner.noteDamage(error)
    return Status(error)
  }

  /// Reads records only to bring them into the page cache. Waits for the disk.
  /// - Parameter parts: those of a named log; nil for the default log.
  func warm(from cursor: LogCursor, of parts: PartTree?, below limit: UInt64, bytes maxBytes: Int) {
    var (cursor, bytes) = (cursor, 0)
    let reader = LogReader(log: runner.log)
    repeat {
      // Errors are ignored here: the event loop reads the same records again, and reports the error.
      let outcome = try? reader.read(
        &cursor, of: parts, limit: limit, maxRecords: .max, maxBytes: maxBytes, mayBlock: true
      ) { bytes += $0.bytes.count }
      guard outcome == .run else { break }
      // The parts of a named log may be scattered: the kernel's read-ahead does not bring the next ones.
    } while parts != nil && bytes < min(maxBytes, 32 << 10)
  }

  // MARK: - Descriptions

  /// Returns the status of all servers. Simultaneous calls share one request to the other servers.
  func clusterStatus(_ request: GetStatusRequest) async -> Result<StatusResponse, Status> {
    guard LogName.isValid(LogName.meant(by: request.log)) else {
      return .failure(.noSuchLog(request.log))
    }
    let answer = await statusAnswers.next { [cluster] in await cluster.status() }
    // `answer` is nil if the call was cancelled.
    return answer.map { .success($0) } ?? .failure(.deadlineExceeded)
  }

  func servers(_ request: GetServersRequest) -> Result<GetServersResponse, Status> {
    guard LogName.isValid(LogName.meant(by: request.log)) else {
      return .failure(.noSuchLog(request.log))
    }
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
    response.instanceId = runner.log.identity.logInstanceID.description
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
