import ClusterProtocol
import CommitLog
import ReplicaAccess
import LogAPI
import Replication
import LogState
import Protobuf
import Raft

extension MethodRouter {
  mutating func addCursors() {
    add(.commitCursor, MethodCall.commitCursor)
    add(.deleteCursor, MethodCall.deleteCursor)
    add(.getCursor, MethodCall.getCursor)
    add(.listCursors, MethodCall.listCursors)
    add(.awaitCursor, MethodCall.awaitCursor)
  }
}

extension CommitCursorRequest: DetailedRequest {
  /// Consumers only move forward.
  var audited: [UInt8]? { allowRewind ? serialized() : nil }
}

extension MethodCall {
  fileprivate func getCursor(_ request: GetCursorRequest) async throws(OperationError) -> CursorInfo
  {
    try await core.cursors.get(request)
  }

  fileprivate func awaitCursor(_ request: AwaitCursorRequest) async throws(OperationError)
    -> AwaitResponse
  {
    try Cursors.check(request.log, request.name)
    try core.refuseQueue(request.log, lacking: "cursors")
    return try await ProgressWait(self, waitMs: request.waitMs)
      .run(untilCursor: request.name, passes: request.offset, in: request.log)
  }

  fileprivate func listCursors(_ request: ListCursorsRequest) async throws(OperationError)
    -> ListCursorsResponse
  {
    try await core.cursors.list(request) { caller.mayCall(.listCursors, on: $0) }
  }

  fileprivate func commitCursor(_ request: CommitCursorRequest) async throws(OperationError)
    -> CursorInfo
  {
    let (log, name, metadata) = (request.log, request.name, request.metadata)
    try Cursors.check(log, name)
    let bytes = metadata.utf8.count
    guard bytes <= CursorChange.maxMetadataBytes else {
      throw .invalid("metadata", "\(bytes) bytes, the limit is \(CursorChange.maxMetadataBytes)")
    }
    guard request.position.isEmpty else {
      return try await request.commitPosition(on: core, by: rights)
    }
    try await core.requirePartition(
      named: log, or: "commit the position of a read of all (HTTP: partitions=all)")
    var change = CursorChange(name: name, nextOffset: request.nextOffset)
    change.log = LogName.stored(log)
    change.expectedRevision = request.expectedRevision
    change.history = request.history
    change.allowsRewind = request.allowRewind
    change.metadata = metadata
    change.subject = rights.subject
    let outcome = await core.change(change, by: rights)
    guard case .cursor(let cursor) = outcome else {
      throw core.failure(of: outcome, name, mayRepeat: request.isIdempotent)
    }
    // The log may just have been deleted.
    return core.log(id: cursor.log).map { CursorInfo(cursor, of: $0) }
      ?? CursorInfo(cursor, of: LogName.meant(by: log))
  }

  fileprivate func deleteCursor(_ request: DeleteCursorRequest) async throws(OperationError)
    -> DeleteCursorResponse
  {
    let (log, name) = (request.log, request.name)
    try Cursors.check(log, name)
    try LogName.requireForDeletion(log, field: "log")
    if request.wholeTopic {
      try await request.deleteInAllPartitions(on: core, by: rights)
      return DeleteCursorResponse()
    }
    try await core.requirePartition(named: log, or: ErrorReport.useWholeTopic)
    var change = CursorChange(name: name)
    change.log = LogName.stored(log)
    let outcome = await core.change(change, by: rights)
    guard outcome == .done else { throw core.failure(of: outcome, name, mayRepeat: false) }
    return DeleteCursorResponse()
  }
}

extension LogServiceCore {
  /// Changes a cursor. A refusal depends on this server's state, which is old if another server leads by now: so it is
  /// returned only if this server still leads afterwards.
  /// - Parameter partitions: in about how many the cursor changes.
  func change(_ change: CursorChange, partitions: Int = 1, by rights: CallRights) async
    -> CommandOutcome
  {
    await cursorRate.wait(rights.subject)
    let term = runner.status.term
    let outcome = await runner.request(.changeCursor(change), by: rights)
    guard case .refused(let refusal) = outcome else {
      let entry: UInt64? = if case .cursor(let cursor) = outcome { cursor.revision } else { nil }
      let bytes = change.name.utf8.count + change.metadata.utf8.count
      cursorRate.count(rights.subject, textBytes: bytes, entry: entry, times: partitions)
      return outcome
    }
    switch refusal {
    case .cursor, .log: break
    default: return outcome
    }
    let isConfirmed = await runner.linearizableEnd() != nil
    return isConfirmed && runner.isLeader && runner.status.term == term
      ? outcome : .refused(.raft(.notLeader(nil)))
  }

  func failure(of outcome: CommandOutcome, _ name: String, mayRepeat: Bool)
    -> OperationError
  {
    switch outcome {
    case .refused(.cursor(let why)): return .cursor(why, name: name)
    default:
      guard let failure = runner.failure(of: outcome) else {
        preconditionFailure("a change of a cursor has the outcome \(outcome)")
      }
      return OperationError(failure, isIdempotent: mayRepeat)
    }
  }
}
