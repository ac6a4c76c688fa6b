import ClusterProtocol
import CommitLog
import GRPCWire
import GroupRunner
import LogAPI
import LogGroup
import LogState
import Raft

/// Cursors: positions of consumers, which the cluster stores.
extension LogServiceCore {
  func commitCursor(
    _ request: CommitCursorRequest, by rights: CallRights
  ) async -> Result<CursorInfo, Status> {
    if let refusal = cursorRefusal(request.log, request.name) { return .failure(refusal) }
    let bytes = request.metadata.utf8.count
    guard bytes <= Self.maxCursorMetadata else {
      return .failure(
        .invalid("metadata", "\(bytes) bytes, the limit is \(Self.maxCursorMetadata)"))
    }
    var change = CursorChange(name: request.name, nextOffset: request.nextOffset)
    change.log = LogName.isDefault(request.log) ? nil : request.log
    change.expectedRevision = request.expectedRevision
    change.history = request.history
    change.allowsRewind = request.allowRewind
    change.metadata = request.metadata
    let outcome = await self.change(change, by: rights)
    if case .cursor(let cursor) = outcome {
      return .success(describe(cursor, of: request.log, runner.logs.named[id: cursor.log]))
    }
    return .failure(status(of: outcome, request.name, mayRepeat: request.isIdempotent))
  }

  private static let maxCursorMetadata = 256
  /// Maximum number of cursors in a response.
  private static let cursorsPerPage = 100

  func deleteCursor(
    _ request: DeleteCursorRequest, by rights: CallRights
  ) async -> Result<DeleteCursorResponse, Status> {
    if let refusal = cursorRefusal(request.log, request.name) { return .failure(refusal) }
    var change = CursorChange(name: request.name)
    change.log = LogName.isDefault(request.log) ? nil : request.log
    let outcome = await self.change(change, by: rights)
    return outcome == .done
      ? .success(DeleteCursorResponse())
      : .failure(status(of: outcome, request.name, mayRepeat: false))
  }

  /// Changes a cursor. A refusal rests on this server's state, which is old if another server leads by now: so it is
  /// returned only if this server still leads afterwards.
  private func change(_ change: CursorChange, by rights: CallRights) async -> CommandOutcome {
    await cursorRate.wait(rights.subject)
    let term = runner.status.term
    let outcome = await runner.request(.changeCursor(change), by: rights)
    guard case .refused(let refusal) = outcome else {
      let entry: UInt64? = if case .cursor(let cursor) = outcome { cursor.revision } else { nil }
      let bytes = change.name.utf8.count + change.metadata.utf8.count
      cursorRate.count(rights.subject, textBytes: bytes, entry: entry)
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

  /// Asks the leader first how far the log is committed: an older position would make the consumer repeat records.
  func getCursor(_ request: GetCursorRequest) async -> Result<CursorInfo, Status> {
    if let refusal = cursorRefusal(request.log, request.name) { return .failure(refusal) }
    guard await runner.linearizableEnd() != nil else { return .failure(.noLeaderToAsk) }
    let log: NamedLog?
    do throws(Status) { log = try self.log(named: request.log) } catch { return .failure(error) }
    let cursor = await runner.cursor(named: request.name, of: log?.id ?? 0)
    return cursor.map { .success(describe($0, of: request.log, log)) }
      ?? .failure(.noSuchCursor(request.name))
  }

  func listCursors(_ request: ListCursorsRequest) async -> Result<ListCursorsResponse, Status> {
    if mayBeNew(request.log), await runner.linearizableEnd() == nil {
      return .failure(.noLeaderToAsk)
    }
    let log: NamedLog?
    do throws(Status) { log = try self.log(named: request.log) } catch { return .failure(error) }
    for (field, name) in [("prefix", request.prefix), ("after", request.after)] {
      guard name.isEmpty || LogName.isValid(name) else {
        return .failure(.invalid(field, Self.nameRule))
      }
    }
    var response = ListCursorsResponse()
    let limit = Self.cursorsPerPage
    let found = await runner.cursors(
      request.prefix, after: request.after, of: log?.id ?? 0, limit: limit + 1)
    response.cursors = found.prefix(limit).map { describe($0, of: request.log, log) }
    response.more = found.count > limit
    return .success(response)
  }

  /// - Parameter log: the named log with this name; nil if it is the default log, or has just been deleted.
  func describe(_ state: CursorState, of name: String, _ log: NamedLog?) -> CursorInfo {
    let available = state.log != 0 && log == nil ? 0..<0 : available(log)
    var cursor = CursorInfo()
    cursor.log = LogName.meant(by: name)
    cursor.logID = state.log
    cursor.name = state.name
    cursor.nextOffset = state.nextOffset
    cursor.revision = state.revision
    cursor.updatedUnixNano = state.updated
    cursor.lag = state.lag(in: available)
    cursor.lost = state.lost(before: available)
    cursor.metadata = state.metadata
    return cursor
  }

  /// Why a request cannot be about a cursor with this name; nil if it can.
  func cursorRefusal(_ log: String, _ name: String, field: String = "name") -> Status? {
    guard LogName.isValid(LogName.meant(by: log)) else { return .noSuchLog(log) }
    return LogName.isValid(name) ? nil : .invalid(field, Self.nameRule)
  }

  /// The same as for logs. Shells and file systems give these characters no meaning.
  private static let nameRule = "a cursor name has \(LogName.rule)"

  private func status(of outcome: CommandOutcome, _ name: String, mayRepeat: Bool) -> Status {
    switch outcome {
    case .refused(.cursor(let why)): return Status(why, name)
    case .refused(.featureLevel): return needsLevel(.cursors)
    default:
      guard let failure = runner.failure(of: outcome) else {
        preconditionFailure("a change of a cursor has the outcome \(outcome)")
      }
      return Status(failure, isIdempotent: mayRepeat)
    }
  }
}

extension Status {
  static func noSuchCursor(_ name: String) -> Status {
    Status(
      .notFound, "no cursor \"\(name)\": a consumer creates it with its first commit",
      reason: "CURSOR_NOT_FOUND", metadata: [("name", name)])
  }

  fileprivate init(_ why: CursorRefusal, _ name: String) {
    switch why {
    case .notFound: self = .noSuchCursor(name)
    case .otherRevision(let cursor):
      self.init(
        .failedPrecondition,
        cursor == nil
          ? "the cursor \"\(name)\" was deleted"
          : "the cursor \"\(name)\" was moved to offset \(cursor?.nextOffset ?? 0) by another consumer or by hand",
        reason: "REVISION_MISMATCH",
        metadata: [
          ("revision", "\(cursor?.revision ?? 0)"), ("next_offset", "\(cursor?.nextOffset ?? 0)"),
        ])
    case .rewind(let cursor):
      self.init(
        .failedPrecondition,
        "the cursor \"\(name)\" is at offset \(cursor.nextOffset) already, and moves back only with allow_rewind",
        reason: "CURSOR_REWIND", metadata: [("next_offset", "\(cursor.nextOffset)")])
    case .abandoned:
      self.init(
        .failedPrecondition,
        "the cursor \"\(name)\" was not moved: a restore or a recovery has given up records that its consumer has read; start the consumer again",
        reason: "POSITION_MISMATCH")
    case .beyondEnd(let end):
      self.init(
        .outOfRange, "the log ends at offset \(end): a cursor cannot be beyond it",
        reason: "OFFSET_OUT_OF_RANGE", metadata: [("end", "\(end)")])
    case .tooMany(let limit):
      self.init(
        .resourceExhausted, "the cluster has \(limit) cursors, which is the limit: delete some",
        reason: "TOO_MANY_CURSORS", metadata: [("limit", "\(limit)")])
    }
  }
}
