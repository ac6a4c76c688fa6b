import ClusterProtocol
import CommitLog
import TextFormats
package import LogAPI
import Replication
import LogState
import Protobuf
import Raft

extension OperationError {
  /// The words, reason and numbers that clients get.
  package var report: ErrorReport {
    switch self {
    case .invalid(let field, let description): .invalid(field, description)
    case .undecodable(let message, let error):
      ErrorReport(
        .invalidArgument, "the request is not a valid \(message): \(error)",
        reason: "MALFORMED_MESSAGE")
    case .recordTooLarge(let size, let limit): .recordTooLarge(size: size, limit: limit)
    case .checksumMismatch(let given, let computed, let field):
      .checksumMismatch(given: given, computed: computed, field: field)
    case .noSuchLog(let name, let field): .noSuchLog(name, field: field)
    case .logDeleted(let name): .logDeleted(name)
    case .permanentLog(let field, let what): .invalid(field, "the log \"default\" cannot \(what)")
    case .offsetOutOfRange(let offset, let available):
      .offsetOutOfRange(offset: offset, available: available)
    case .offsetTruncated(let offset, let start, nil):
      .offsetTruncated(offset: offset, start: start)
    case .offsetTruncated(let offset, let start, let log?):
      .offsetTruncated(offset: offset, start: start, of: log)
    case .positionTruncated: .positionTruncated
    case .positionMismatch(let why):
      ErrorReport(.failedPrecondition, why, reason: "POSITION_MISMATCH")
    case .cursor(let why, let name): ErrorReport(why, name)
    case .write(let failure, let isIdempotent): ErrorReport(failure, isIdempotent: isIdempotent)
    case .storage(let error): ErrorReport(error)
    case .featureLevel(let need, let have, let what):
      ErrorReport(
        .failedPrecondition,
        "\(what) need feature level \(need), and the cluster has \(have): "
          + "upgrade all servers, then run `cluster upgrade`",
        reason: "FEATURE_LEVEL", metadata: [("have", "\(have)"), ("need", "\(need)")])
    case .aclDenied(let subject, let action, let object):
      .aclDenied(subject: subject, action: action, object: object)
    case .notMember(let others): .notMember(others: others)
    case .noLeaderToAsk: .noLeaderToAsk
    case .notReady:
      ErrorReport(
        .unavailable, "this server is starting or stopping, or has not joined a cluster yet",
        reason: "NOT_READY", retryAfter: .milliseconds(200))
    case .stopping: .stopping
    case .deadlineExceeded:
      ErrorReport(.deadlineExceeded, "the deadline passed", reason: "DEADLINE_EXCEEDED")
    case .reported(let report): report
    }
  }
}

extension ErrorReport {
  fileprivate static let stopping = ErrorReport(
    .unavailable, "the server is stopping", reason: "DRAINING", retryAfter: .seconds(1))

  fileprivate static let noLeaderToAsk = ErrorReport(
    .unavailable,
    "no leader was reached. A read needs one if it is linearizable, or if this server does not know its log or position",
    reason: "NO_LEADER",
    retryAfter: .milliseconds(200))

  /// - Parameter others: addresses of the members that this server knows.
  fileprivate static func notMember(others: [String]) -> ErrorReport {
    ErrorReport(
      .unavailable,
      "this server is not a member of the cluster, or has no contact with its leader: use another one",
      reason: "NOT_MEMBER", metadata: [("servers", others.joined(separator: ","))])
  }

  fileprivate static func invalid(_ field: String, _ description: String) -> ErrorReport {
    ErrorReport(
      .invalidArgument, "\(field): \(description)", reason: "INVALID_ARGUMENT",
      violations: [(field: field, description: description)])
  }

  fileprivate static func recordTooLarge(size: Int, limit: Int) -> ErrorReport {
    ErrorReport(
      .invalidArgument, "a record of \(size) bytes is over the log's limit of \(limit)",
      reason: "RECORD_TOO_LARGE", metadata: [("limit", "\(limit)"), ("size", "\(size)")])
  }

  fileprivate static func checksumMismatch(given: UInt32, computed: UInt32, field: String)
    -> ErrorReport
  {
    ErrorReport(
      .invalidArgument,
      "\(field): the record's checksum is \(given), its bytes give \(computed): it was damaged"
        + " in transit, or the checksum is not CRC32C over value, key and headers",
      reason: "CHECKSUM_MISMATCH",
      metadata: [("given", "\(given)"), ("computed", "\(computed)")])
  }

  /// - Parameter field: the field of the request that contains the name.
  fileprivate static func noSuchLog(_ name: String, field: String = "log") -> ErrorReport {
    guard let name = TopicPartition(name)?.logName else {
      return .invalid(field, "a log name has \(LogName.rule)")
    }
    let topic = LogName.topic(of: name)
    let remedy = topic == name ? "create it" : "add partitions to \"\(topic)\""
    return ErrorReport(
      .notFound, "no log \"\(name)\": check the name with `log list`, or \(remedy)",
      reason: "LOG_NOT_FOUND", metadata: [("log", name)])
  }

  private static func subjectLimit(_ subject: String, _ resource: String, _ limit: Int)
    -> ErrorReport
  {
    ErrorReport(
      .resourceExhausted,
      "\"\(subject)\" would have more \(resource) than its limit of \(limit): delete some, or raise limits.\(resource)PerSubject",
      reason: "SUBJECT_LIMIT",
      metadata: [("subject", subject), ("resource", resource), ("limit", "\(limit)")])
  }

  fileprivate static func logDeleted(_ name: String) -> ErrorReport {
    ErrorReport(
      .notFound, "the log \"\(name)\" was deleted", reason: "LOG_NOT_FOUND",
      metadata: [("log", name)])
  }

  fileprivate static func offsetOutOfRange(offset: UInt64, available: Range<UInt64>) -> ErrorReport
  {
    let held =
      available.isEmpty
      ? "the log is empty, its next offset is \(available.upperBound)"
      : "the log holds offsets \(OffsetText.format(available))"
    return ErrorReport(
      .outOfRange, "offset \(offset) is out of range: \(held)", reason: "OFFSET_OUT_OF_RANGE",
      metadata: [
        ("offset", "\(offset)"), ("start", "\(available.lowerBound)"),
        ("end", "\(available.upperBound)"),
      ],
      localized: "The requested offset is outside the log's range: \(offset)")
  }

  fileprivate static func offsetTruncated(offset: UInt64, start: UInt64) -> ErrorReport {
    ErrorReport(
      .outOfRange, "offset \(offset) is no longer kept: the log starts at \(start)",
      reason: "OFFSET_TRUNCATED", metadata: [("offset", "\(offset)"), ("start", "\(start)")])
  }

  /// For a consumer of several logs.
  fileprivate static func offsetTruncated(offset: UInt64, start: UInt64, of log: String)
    -> ErrorReport
  {
    ErrorReport(
      .outOfRange,
      "offset \(offset) of the log \"\(log)\" is no longer kept: the log starts at \(start)",
      reason: "OFFSET_TRUNCATED",
      metadata: [("offset", "\(offset)"), ("start", "\(start)"), ("log", log)])
  }

  fileprivate static let positionTruncated = ErrorReport(
    .outOfRange,
    "the position is older than all that is kept: records after it may have been deleted",
    reason: "OFFSET_TRUNCATED")

  /// - Parameter isIdempotent: whether an idempotent producer has sent the request. It may repeat a request whose outcome
  ///   is unknown, and gets a code with which gRPC's retry policies do that.
  fileprivate init(_ failure: LogFailure, isIdempotent: Bool = false) {
    let unknown = isIdempotent ? Kind.unavailable : .aborted
    switch failure {
    case .diskFull(let file):
      self.init(
        .resourceExhausted, "the disk is full (\(file)): nothing was written", reason: "DISK_FULL",
        retryAfter: .seconds(5))
    case .outOfFiles(let file):
      self.init(
        .resourceExhausted, "the server has too many files open (\(file)): nothing was written",
        reason: "TOO_MANY_FILES", retryAfter: .seconds(5))
    case .outcomeUnknown(let reason):
      self.init(
        unknown, "the write failed, the record may or may not be in the log: \(reason)",
        reason: "OUTCOME_UNKNOWN")
    case .fenced(let reason):
      self.init(
        .unavailable, "this server accepts no records after a failed write: \(reason)",
        reason: "STORAGE_FAILED")
    case .overloaded(let limit):
      self.init(
        .resourceExhausted, "\(limit) bytes already wait to be committed: nothing was written",
        reason: "RATE_LIMITED", retryAfter: .milliseconds(100))
    case .draining: self = .stopping
    case .notLeader(let id, let address, let term):
      self.init(
        .unavailable,
        "this server is not the leader, which is \(id) at \(address): nothing was written",
        reason: "NOT_LEADER",
        metadata: [("leader_id", id), ("leader_addr", address), ("term", "\(term)")])
    case .noLeader:
      self.init(
        .unavailable, "the cluster has no leader at the moment", reason: "NO_LEADER",
        retryAfter: .milliseconds(200))
    case .offsetMismatch(let next, let log):
      self.init(
        .failedPrecondition,
        (log.isEmpty ? "the log's next offset" : "the next offset of the log \"\(log)\"")
          + " is \(next), not the expected one: nothing was written",
        reason: "OFFSET_MISMATCH",
        metadata: [("next", "\(next)")] + (log.isEmpty ? [] : [("log", log)]))
    case .log(let why): self.init(why)
    case .producerTooFast:
      self.init(
        .resourceExhausted, "this producer has too many uncommitted requests: nothing was written",
        reason: "RATE_LIMITED", retryAfter: .milliseconds(100))
    case .producer(let why): self.init(why)
    case .caller(let why): self.init(why)
    case .leadershipLost(let term, let index):
      self.init(
        unknown,
        "this server lost its leadership before the request was committed: the request may or may not be in the log",
        reason: "OUTCOME_UNKNOWN", metadata: [("term", "\(term)"), ("index", "\(index)")])
    }
  }

  private init(_ why: LogRefusal) {
    switch why {
    case .notFound(let name): self = .noSuchLog(name)
    case .exists(let name):
      self.init(
        .alreadyExists, "the log \"\(name)\" exists already", reason: "LOG_EXISTS",
        metadata: [("log", name)])
    case .tooMany:
      self.init(
        .resourceExhausted,
        "the cluster has \(LogTable.limit) named logs, which is the limit: delete some",
        reason: "TOO_MANY_LOGS", metadata: [("limit", "\(LogTable.limit)")])
    case .subjectLimit(let subject, let limit): self = .subjectLimit(subject, "logs", limit)
    case .readOnly(let name):
      self.init(
        .failedPrecondition, "the log \"\(name)\" is read-only: nothing was written",
        reason: "LOG_READ_ONLY",
        metadata: [("log", name)])
    case .closed(let name):
      self.init(
        .failedPrecondition, "the log \"\(name)\" is closed for good: nothing was written",
        reason: "LOG_CLOSED",
        metadata: [("log", name)])
    case .stream(let why): self.init(why)
    case .beyondEnd(let offset, let offsets):
      self = .offsetOutOfRange(offset: offset, available: offsets)
    case .partitions(let name, let why): self.init(why, of: name)
    case .defaultNotCompacted:
      self = .invalid(
        "config.compact", "the log \"default\" cannot be compacted: create a named log")
    case .tooManyLabels:
      self = .invalid(
        "config.labels",
        "a log can have \(LogSettings.maxLabels) labels, with \(LogSettings.maxLabelBytes) bytes in all, "
          + "and \(LogSettings.maxTopicSettingBytes) bytes of Kafka's topic settings"
      )
    }
  }

  private init(_ why: PartitionRefusal, of log: String) {
    let topic = "\"\(LogName.topic(of: log))\""
    let message =
      switch why {
      case .alone:
        "a partition cannot be created, configured, closed or deleted alone: do that for the log \(topic) as a whole"
      case .plainLog: "the log \(topic) was created without partitions, and cannot get any"
      case .fewer: "the log \(topic) has more partitions already: their number can only grow"
      case .expiry: "a log with partitions cannot expire: limit the retention of \(topic) instead"
      }
    self.init(.failedPrecondition, message, reason: "LOG_PARTITIONS", metadata: [("log", log)])
  }

  private init(_ why: StreamRefusal) {
    let type = why.contentType.isEmpty ? MediaType.bytes : why.contentType
    let (code, message, reason): (Kind, String, String) =
      switch why.kind {
      case .exists: (.alreadyExists, "the log exists already", "LOG_EXISTS")
      case .differs:
        (
          .alreadyExists,
          "the log exists with another content type, expiry or closed state: HEAD shows them",
          "LOG_DIFFERS"
        )
      case .closed:
        (.failedPrecondition, "the log is closed for good, and takes no more records", "LOG_CLOSED")
      case .otherContentType:
        (
          .failedPrecondition, "the log has the content type \(type): send that as Content-Type",
          "CONTENT_TYPE_MISMATCH"
        )
      case .repeated: (.alreadyExists, "the request is in the log already", "DUPLICATE")
      case .fenced:
        (
          .permissionDenied, "a newer producer has the same id: its epoch is \(why.number)",
          "PRODUCER_FENCED"
        )
      case .gap:
        (
          .failedPrecondition,
          "requests of this producer are missing: sequence \(why.number) is next", "SEQUENCE_GAP"
        )
      case .epochStart:
        (.invalidArgument, "a new epoch must begin with Producer-Seq 0", "INVALID_ARGUMENT")
      case .outOfOrder:
        (
          .failedPrecondition, "Stream-Seq is not greater than the last one, compared byte by byte",
          "OUT_OF_ORDER"
        )
      }
    var metadata = [("next", "\(why.end)"), ("closed", "\(why.isClosed)"), ("content_type", type)]
    let numbers: [StreamRefusal.Kind: String] = [
      .repeated: "sequence", .fenced: "epoch", .gap: "expected",
    ]
    if let name = numbers[why.kind] { metadata.append((name, "\(why.number)")) }
    self.init(code, message, reason: reason, metadata: metadata)
  }

  private init(_ why: CallerRefusal) {
    switch why {
    case .denied(let subject, let action, let object):
      self = .aclDenied(subject: subject, action: action, object: object)
    case .tooMany(let limit):
      self.init(
        .resourceExhausted, "\(limit) changes by the same client are queued: nothing was changed",
        reason: "RATE_LIMITED", retryAfter: .milliseconds(100))
    case .cancelled: self.init(.cancelled, "the caller cancelled the call")
    }
  }

  private init(_ why: ProducerRefusal) {
    switch why {
    case .unknown:
      self.init(
        .failedPrecondition,
        "the producer id or its epoch is unknown: get a new id from log.v1.Producers/InitProducer",
        reason: "PRODUCER_UNKNOWN")
    case .notYours:
      self.init(
        .permissionDenied, "the producer's id belongs to another subject", reason: "ACL_DENIED",
        metadata: [("action", "produce")])
    case .fenced(let epoch):
      self.init(
        .failedPrecondition, "a newer producer has the same name: its epoch is \(epoch)",
        reason: "PRODUCER_FENCED", metadata: [("epoch", "\(epoch)")])
    case .gap(let expected):
      self.init(
        .failedPrecondition, "requests of this producer are missing: sequence \(expected) is next",
        reason: "SEQUENCE_GAP", metadata: [("expected", "\(expected)")])
    case .tooOld:
      self.init(
        .failedPrecondition,
        "the request is too old, or was changed since it was sent first: it is unknown whether it was appended",
        reason: "SEQUENCE_TOO_OLD")
    case .transaction(let why):
      self.init(.invalidArgument, "\(why)", reason: "INVALID_ARGUMENT")
    }
  }

  fileprivate init(_ error: CommitLogError) {
    switch error {
    case .corrupt(let file, _, let offset, _):
      self.init(
        .dataLoss, "the record is damaged on disk: \(error)", reason: "RECORD_CORRUPT",
        metadata: [("offset", "\(offset)"), ("segment", file)])
    case .remote(let object, true, _):
      self.init(
        .dataLoss, "\(error)", reason: "BUCKET_DAMAGED",
        metadata: [(ErrorReport.bucketObjectKey, object)])
    case .remote(let object, false, _):
      let slow: String =
        "the records are in the bucket, which has not answered earlier reads in time"
      self.init(
        .unavailable, error == .needsStore ? slow : "\(error)", reason: "NOT_READY",
        metadata: [(ErrorReport.bucketObjectKey, object)], retryAfter: .milliseconds(500))
    case .incomplete:
      self.init(.unavailable, "\(error)", reason: "NOT_READY", retryAfter: .milliseconds(200))
    default:
      self.init(.unavailable, "the log cannot be read: \(error)", reason: "STORAGE_FAILED")
    }
  }

  fileprivate static func noSuchCursor(_ name: String) -> ErrorReport {
    ErrorReport(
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
          : "the cursor \"\(name)\" was moved to offset \(cursor?.nextOffset ?? 0) by another consumer or by hand; workers that share a log need a consumer group",
        reason: "REVISION_MISMATCH",
        metadata: [
          ("revision", "\(cursor?.revision ?? 0)"), ("next_offset", "\(cursor?.nextOffset ?? 0)"),
        ])
    case .rewind(let cursor):
      self.init(
        .failedPrecondition,
        "the cursor \"\(name)\" is at offset \(cursor.nextOffset) already, and moves back only with allow_rewind",
        reason: "CURSOR_REWIND", metadata: [("next_offset", "\(cursor.nextOffset)")])
    case .subjectLimit(let subject, let limit): self = .subjectLimit(subject, "cursors", limit)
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
    case .tooManyOffsets:
      self.init(
        .resourceExhausted,
        "the cursors of topics and Kafka's groups would have more than \(CursorTable.maxOffsets) offsets, or \(CursorTable.maxOffsetBytes) bytes of them: delete some",
        reason: "TOO_MANY_CURSORS", metadata: [("limit", "\(CursorTable.maxOffsets)")])
    }
  }
}
