import CommitLog
import LogAPI
import LogOperations
import NIOCore
import Protobuf

/// Makes the calls of a group's member for a worker, with that worker's rights.
struct WorkMember: Sendable {
  private static let defaultLeaseMs: UInt32 = 30_000
  private static let maxRenewalMs: UInt32 = 10_000

  let core: LogServiceCore
  let caller: Requester
  let group: String
  /// 0 before `join`.
  var id: UInt64

  /// A lease counts from the response. So the session is longer, by the time between two renewals.
  static func sessionMs(forLease lease: UInt32) -> UInt32 { lease + min(lease / 4, maxRenewalMs) }

  mutating func join(_ request: WorkRequest) async throws(OperationError) -> GroupAssignment {
    var (join, config) = (JoinGroupRequest(), GroupConfig())
    config.logs = request.logs
    config.tags = request.tags
    (join.group, join.config, join.memberName) = (group, config, request.worker)
    (join.maxUncommitted, join.takesRedrives) = (UInt32(request.records), true)
    (join.instance, join.reportsHeld) = (request.instanceNumber, true)
    join.sessionMs = Self.sessionMs(forLease: request.leaseMs ?? Self.defaultLeaseMs)
    let assignment: GroupAssignment = try await core.dispatcher.run(.joinGroup, join, by: caller)
      .decoded()
    id = assignment.memberID
    // A repeated join has not renewed the session.
    guard join.instance != 0 else { return assignment }
    return try await heartbeat()
  }

  func heartbeat(leaseMs: UInt32? = nil, busyMs: UInt32 = 0, holding receipt: WorkReceipt? = nil)
    async throws(OperationError)
    -> GroupAssignment
  {
    var request = HeartbeatGroupRequest()
    (request.group, request.memberID, request.busyMs) = (group, id, busyMs)
    request.sessionMs = leaseMs.map(Self.sessionMs) ?? 0
    request.heldSlots = receipt?.heldSlots ?? []
    return try await core.dispatcher.run(.heartbeatGroup, request, by: caller).decoded()
  }

  /// Renews the session until the result is cancelled. The worker's next request meets any failure again.
  /// - Parameter isFresh: false if the session may be about to end.
  func keepAlive(sessionMs: UInt32, isFresh: Bool, on eventLoop: any EventLoop) -> RepeatedTask {
    let interval: TimeAmount = .milliseconds(Int64(min(sessionMs / 5, Self.maxRenewalMs)))
    let first: TimeAmount = isFresh ? interval : min(interval, .milliseconds(100))
    return eventLoop.scheduleRepeatedAsyncTask(initialDelay: first, delay: interval) { _ in
      eventLoop.makeFutureWithTask { _ = try? await heartbeat() }
    }
  }

  /// Nil if a slot has changed or the session has ended. Nothing is stored then.
  func commit(_ progress: [GroupProgress], appends: [[UInt8]] = []) async throws(OperationError)
    -> GroupAssignment?
  {
    var request = CommitGroupRequest()
    (request.group, request.memberID, request.progress) = (group, id, progress)
    var writer = WireWriter(capacity: appends.reduce(2_048) { $0 + $1.count })
    request.write(to: &writer)
    for append in appends { writer.bytes(4, append) }
    do throws(OperationError) {
      return try await core.dispatcher.run(.commitGroup, serialized: writer.bytes(), by: caller)
        .decoded() as GroupAssignment
    } catch {
      guard error.isFenced else { throw error }
      return nil
    }
  }

  func leave() async throws(OperationError) {
    var request = LeaveGroupRequest()
    (request.group, request.memberID) = (group, id)
    try await core.dispatcher.run(.leaveGroup, request, by: caller)
  }
}

extension WorkRequest {
  /// 0 without an instance.
  var instanceNumber: UInt32 {
    instance.isEmpty ? 0 : max(1, instance.withUnsafeBytes { CRC32C.checksum($0) })
  }
}

extension OperationError {
  var isFenced: Bool { reason == .fenced }
  /// Whether a log or a right is missing.
  var endsWorker: Bool {
    !isFenced
      && [.notFound, .permissionDenied, .failedPrecondition, .outOfRange].contains(report.kind)
  }
}
