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
        reason: .malformedMessage, "the request is not a valid \(message): \(error)")
    case .recordTooLarge(let size, let limit):
      ErrorReport(
        reason: .recordTooLarge, "a record of \(size) bytes is over the log's limit of \(limit)",
        metadata: [("limit", "\(limit)"), ("size", "\(size)")])
    case .checksumMismatch(let given, let computed, let field):
      ErrorReport(
        reason: .checksumMismatch,
        "\(field): the record's checksum is \(given), its bytes give \(computed): it was damaged"
          + " in transit, or the checksum is not CRC32C over value, key and headers",
        metadata: [("given", "\(given)"), ("computed", "\(computed)")])
    case .noSuchLog(let name, let field): .noSuchLog(name, field: field)
    case .logDeleted(let name):
      ErrorReport(
        reason: .logNotFound, "the log \"\(name)\" was deleted",
        metadata: [("log", name)])
    case .permanentLog(let field, let what): .invalid(field, "the log \"default\" cannot \(what)")
    case .offsetOutOfRange(let offset, let available):
      .offsetOutOfRange(offset: offset, available: available)
    case .offsetTruncated(let offset, let start, nil):
      ErrorReport(
        reason: .offsetTruncated, "offset \(offset) is no longer kept: the log starts at \(start)",
        metadata: [("offset", "\(offset)"), ("start", "\(start)")])
    case .offsetTruncated(let offset, let start, let log?):
      ErrorReport(
        reason: .offsetTruncated,
        "offset \(offset) of the log \"\(log)\" is no longer kept: the log starts at \(start)",
        metadata: [("offset", "\(offset)"), ("start", "\(start)"), ("log", log)])
    case .positionTruncated:
      ErrorReport(
        reason: .offsetTruncated,
        "the position is older than all that is kept: records after it may have been deleted")
    case .positionMismatch(let why):
      ErrorReport(reason: .positionMismatch, why)
    case .cursor(let why, let name): ErrorReport(why, name)
    case .write(let failure, let isIdempotent): ErrorReport(failure, isIdempotent: isIdempotent)
    case .storage(let error): ErrorReport(error)
    case .featureLevel(let need, let have, let what):
      ErrorReport(
        reason: .featureLevel,
        "\(what) need feature level \(need), and the cluster has \(have): "
          + "upgrade all servers, then run `cluster upgrade`",
        metadata: [("have", "\(have)"), ("need", "\(need)")])
    case .aclDenied(let subject, let action, let object):
      .aclDenied(subject: subject, action: action, object: object)
    case .notMember(let others):
      ErrorReport(
        reason: .notMember,
        "this server is not a member of the cluster, or has no contact with its leader: use another one",
        metadata: [("servers", others.joined(separator: ","))])
    case .noLeaderToAsk:
      ErrorReport(
        reason: .noLeader,
        "no leader was reached. A read needs one if it is linearizable, or if this server does not know its log or position",
        retryAfter: .milliseconds(200))
    case .notReady:
      ErrorReport(
        reason: .notReady, "this server is starting or stopping, or has not joined a cluster yet",
        retryAfter: .milliseconds(200))
    case .stopping: .stopping
    case .deadlineExceeded:
      ErrorReport(reason: .deadlineExceeded, "the deadline passed")
    case .reported(let report): report
    }
  }
}

extension ErrorReport {
  fileprivate static let stopping = ErrorReport(
    reason: .draining, "the server is stopping", retryAfter: .seconds(1))

  fileprivate static func invalid(_ field: String, _ description: String) -> ErrorReport {
    ErrorReport(
      reason: .invalidArgument, "\(field): \(description)",
      violations: [(field: field, description: description)])
  }

  /// - Parameter field: the field of the request that contains the name.
  fileprivate static func noSuchLog(_ name: String, field: String = "log") -> ErrorReport {
    guard let name = TopicPartition(name)?.logName else {
      return .invalid(field, "a log name has \(LogName.rule)")
    }
    let topic = LogName.topic(of: name)
    let remedy = topic == name ? "create it" : "add partitions to \"\(topic)\""
    return ErrorReport(
      reason: .logNotFound, "no log \"\(name)\": check the name with `log list`, or \(remedy)",
      metadata: [("log", name)])
  }

  private static func subjectLimit(_ subject: String, _ resource: String, _ limit: Int)
    -> ErrorReport
  {
    ErrorReport(
      reason: .subjectLimit,
      "\"\(subject)\" would have more \(resource) than its limit of \(limit): delete some, or raise limits.\(resource)PerSubject",
      metadata: [("subject", subject), ("resource", resource), ("limit", "\(limit)")])
  }

  fileprivate static func offsetOutOfRange(offset: UInt64, available: Range<UInt64>) -> ErrorReport
  {
    let held =
      available.isEmpty
      ? "the log is empty, its next offset is \(available.upperBound)"
      : "the log holds offsets \(OffsetText.format(available))"
    return ErrorReport(
      reason: .offsetOutOfRange, "offset \(offset) is out of range: \(held)",
      metadata: [
        ("offset", "\(offset)"), ("start", "\(available.lowerBound)"),
        ("end", "\(available.upperBound)"),
      ],
      localized: "The requested offset is outside the log's range: \(offset)")
  }

  /// - Parameter isIdempotent: whether an idempotent producer has sent the request. It may repeat a request whose outcome
  ///   is unknown, and gets a code with which gRPC's retry policies do that.
  fileprivate init(_ failure: LogFailure, isIdempotent: Bool = false) {
    let unknown = isIdempotent ? Kind.unavailable : .aborted
    switch failure {
    case .diskFull(let file):
      self.init(
        reason: .diskFull, "the disk is full (\(file)): nothing was written",
        retryAfter: .seconds(5))
    case .majorityLacksSpace(let text):
      self.init(reason: .diskFull, text, retryAfter: .seconds(5))
    case .outOfFiles(let file):
      self.init(
        reason: .tooManyFiles, "the server has too many files open (\(file)): nothing was written",
        retryAfter: .seconds(5))
    case .outcomeUnknown(let reason):
      self.init(
        reason: .outcomeUnknown, as: unknown,
        "the write failed, the record may or may not be in the log: \(reason)")
    case .fenced(let reason):
      self.init(
        reason: .storageFailed, "this server accepts no records after a failed write: \(reason)")
    case .overloaded(let limit):
      self.init(
        reason: .rateLimited, "\(limit) bytes already wait to be committed: nothing was written",
        retryAfter: .milliseconds(100))
    case .draining: self = .stopping
    case .notLeader(let id, let address, let term):
      self.init(
        reason: .notLeader,
        "this server is not the leader, which is \(id) at \(address): nothing was written",
        metadata: [("leader_id", id), ("leader_addr", address), ("term", "\(term)")])
    case .noLeader:
      self.init(
        reason: .noLeader, "the cluster has no leader at the moment",
        retryAfter: .milliseconds(200))
    case .offsetMismatch(let next, let log):
      self.init(
        reason: .offsetMismatch,
        (log.isEmpty ? "the log's next offset" : "the next offset of the log \"\(log)\"")
          + " is \(next), not the expected one: this request wrote nothing. "
          + "Read from the expected offset before you write again: an earlier try without a producer id may be there",
        metadata: [("next", "\(next)")] + (log.isEmpty ? [] : [("log", log)]))
    case .log(let why): self.init(why)
    case .guarded(let why): self = OperationError(why).report
    case .unsearched(let why):
      self.init(
        reason: .notReady,
        "nothing was written, because its guards and ids are not checked: \(why)",
        retryAfter: .milliseconds(200))
    case .producerTooFast:
      self.init(
        reason: .rateLimited,
        "this producer has too many uncommitted requests: nothing was written",
        retryAfter: .milliseconds(100))
    case .producer(let why): self.init(why)
    case .caller(let why): self.init(why)
    case .leadershipLost(let term, let index):
      self.init(
        reason: .outcomeUnknown, as: unknown,
        "this server lost its leadership before the request was committed: the request may or may not be in the log",
        metadata: [("term", "\(term)"), ("index", "\(index)")])
    }
  }

  private init(_ why: LogRefusal) {
    switch why {
    case .notFound(let name): self = .noSuchLog(name)
    case .exists(let name):
      self.init(
        reason: .logExists, "the log \"\(name)\" exists already",
        metadata: [("log", name)])
    case .tooMany:
      self.init(
        reason: .tooManyLogs,
        "the cluster has \(LogTable.limit) named logs, which is the limit: delete some",
        metadata: [("limit", "\(LogTable.limit)")])
    case .subjectLimit(let subject, let limit): self = .subjectLimit(subject, "logs", limit)
    case .readOnly(let name):
      self.init(
        reason: .logReadOnly, "the log \"\(name)\" is read-only: nothing was written",
        metadata: [("log", name)])
    case .closed(let name):
      self.init(
        reason: .logClosed, "the log \"\(name)\" is closed for good: nothing was written",
        metadata: [("log", name)])
    case .stream(let why): self.init(why)
    case .beyondEnd(let offset, let offsets):
      self = .offsetOutOfRange(offset: offset, available: offsets)
    case .partitions(let name, let why): self.init(why, of: name)
    case .partitionNeeded(let name, let count):
      self = .partitionNeeded(
        name, among: count, or: "write by key with a partitioner, murmur2 or crc32")
    case .queue(let name, let why): self.init(why, of: name)
    case .notJSON(let name, let place):
      self = .invalid(
        "records[\(place)].value",
        "the log \"\(LogName.topic(of: name))\" is for JSON, and this value is none: a string needs quotes"
      )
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
      case .index:
        "the log \(topic) cannot have both an index and several partitions, between which keys move"
      case .expiry: "a log with partitions cannot expire: limit the retention of \(topic) instead"
      }
    self.init(reason: .logPartitions, message, metadata: [("log", log)])
  }

  private init(_ why: QueueRefusal, of log: String) {
    func limit(_ reason: ErrorReason, _ limit: UInt64, _ message: String) -> ErrorReport {
      ErrorReport(reason: reason, message, metadata: [("log", log), ("limit", "\(limit)")])
    }
    func report(_ reason: ErrorReason, _ message: String) -> ErrorReport {
      ErrorReport(reason: reason, message, metadata: [("log", log)])
    }
    let (queues, jobs) = (UInt64(QueueSettings.maxQueues), QueueSettings.maxJobsInCluster)
    self =
      switch why {
      // A write with an id can be meant for either.
      case .missing:
        ErrorReport(
          reason: .logNotFound,
          "no log or queue \"\(log)\": check the name with `log list`, or create it with `log create --index on` or `queue create`",
          metadata: [("log", log), ("queue", log)])
      case .notAQueue:
        report(
          .notAQueue,
          "\"\(log)\" is not a queue: only a queue delays a record, and an id needs a queue or, in a single call, an index (`distlog-client log set \(log) --index on`)"
        )
      case .lacks(let feature):
        report(.isAQueue, "\"\(log)\" is a queue, and a queue has no \(feature)")
      case .tooManyQueues:
        limit(.tooManyLogs, queues, "the cluster has \(queues) queues, which is the limit")
      case .full(let most):
        limit(
          .queueFull, most,
          "the queue \"\(log)\" would exceed its limit of \(most) unfinished jobs: nothing was written"
        )
      case .clusterFull:
        limit(
          .queueFull, jobs,
          "all queues together would exceed the limit of \(jobs) unfinished jobs: nothing was written"
        )
      // With this field, the libraries fail only that record of a batch.
      case .badJob(let place, let flaw):
        .invalid("records[\(place)].headers", "the queue \"\(log)\" refuses the job: \(flaw)")
      case .unconverted:
        report(.notReady, "\"\(log)\" has just become a queue: send the records again")
      }
  }

  private init(_ why: StreamRefusal) {
    let type = why.contentType.isEmpty ? MediaType.bytes : why.contentType
    let (reason, message): (ErrorReason, String) =
      switch why.kind {
      case .exists: (.logExists, "the log exists already")
      case .differs:
        (
          .logDiffers,
          "the log exists with another content type, expiry or closed state: HEAD shows them"
        )
      case .closed: (.logClosed, "the log is closed for good, and takes no more records")
      case .otherContentType:
        (.contentTypeMismatch, "the log has the content type \(type): send that as Content-Type")
      case .repeated: (.duplicate, "the request is in the log already")
      case .fenced:
        (.producerFenced, "a newer producer has the same id: its epoch is \(why.number)")
      case .gap:
        (.sequenceGap, "requests of this producer are missing: sequence \(why.number) is next")
      case .epochStart: (.invalidArgument, "a new epoch must begin with Producer-Seq 0")
      case .outOfOrder:
        (.outOfOrder, "Stream-Seq is not greater than the last one, compared byte by byte")
      }
    var metadata = [("next", "\(why.end)"), ("closed", "\(why.isClosed)"), ("content_type", type)]
    let numbers: [StreamRefusal.Kind: String] = [
      .repeated: "sequence", .fenced: "epoch", .gap: "expected",
    ]
    if let name = numbers[why.kind] { metadata.append((name, "\(why.number)")) }
    self.init(
      reason: reason, as: why.kind == .fenced ? .permissionDenied : nil, message, metadata: metadata
    )
  }

  private init(_ why: CallerRefusal) {
    switch why {
    case .denied(let subject, let action, let object):
      self = .aclDenied(subject: subject, action: action, object: object)
    case .tooMany(let limit):
      self.init(
        reason: .rateLimited, "\(limit) changes by the same client are queued: nothing was changed",
        retryAfter: .milliseconds(100))
    case .cancelled: self.init(.cancelled, "the caller cancelled the call")
    }
  }

  private init(_ why: ProducerRefusal) {
    switch why {
    case .unknown:
      self.init(
        reason: .producerUnknown,
        "the producer id or its epoch is unknown: get a new id from log.v1.Producers/InitProducer")
    case .notYours:
      self.init(
        reason: .aclDenied, "the producer's id belongs to another subject",
        metadata: [("action", "produce")])
    case .fenced(let epoch):
      self.init(
        reason: .producerFenced, "a newer producer has the same name: its epoch is \(epoch)",
        metadata: [("epoch", "\(epoch)")])
    case .gap(let expected):
      self.init(
        reason: .sequenceGap, "requests of this producer are missing: sequence \(expected) is next",
        metadata: [("expected", "\(expected)")])
    case .tooOld:
      self.init(
        reason: .sequenceTooOld,
        "the request is too old, or was changed since it was sent first: it is unknown whether it was appended"
      )
    case .transaction(let why):
      self.init(reason: .invalidArgument, "\(why)")
    }
  }

  fileprivate init(_ error: CommitLogError) {
    switch error {
    case .corrupt(let file, _, let offset, _):
      self.init(
        reason: .recordCorrupt, "the record is damaged on disk: \(error)",
        metadata: [("offset", "\(offset)"), ("segment", file)])
    case .remote(let object, true, _):
      self.init(
        reason: .bucketDamaged, "\(error)",
        metadata: [(ErrorReport.bucketObjectKey, object)])
    case .remote(let object, false, _):
      let slow: String =
        "the records are in the bucket, which has not answered earlier reads in time"
      self.init(
        reason: .notReady, error == .needsStore ? slow : "\(error)",
        metadata: [(ErrorReport.bucketObjectKey, object)], retryAfter: .milliseconds(500))
    case .incomplete:
      self.init(reason: .notReady, "\(error)", retryAfter: .milliseconds(200))
    default:
      self.init(reason: .storageFailed, "the log cannot be read: \(error)")
    }
  }

  fileprivate init(_ why: CursorRefusal, _ name: String) {
    switch why {
    case .notFound:
      self.init(
        reason: .cursorNotFound,
        "no cursor \"\(name)\": a consumer creates it with its first commit",
        metadata: [("name", name)])
    case .otherRevision(let cursor):
      self.init(
        reason: .revisionMismatch,
        cursor == nil
          ? "the cursor \"\(name)\" was deleted"
          : "the cursor \"\(name)\" was moved to offset \(cursor?.nextOffset ?? 0) by another consumer or by hand; workers that share a log need a consumer group",
        metadata: [
          ("revision", "\(cursor?.revision ?? 0)"), ("next_offset", "\(cursor?.nextOffset ?? 0)"),
        ])
    case .rewind(let cursor):
      self.init(
        reason: .cursorRewind,
        "the cursor \"\(name)\" is at offset \(cursor.nextOffset) already, and moves back only with allow_rewind",
        metadata: [("next_offset", "\(cursor.nextOffset)")])
    case .subjectLimit(let subject, let limit): self = .subjectLimit(subject, "cursors", limit)
    case .abandoned:
      self.init(
        reason: .positionMismatch,
        "the cursor \"\(name)\" was not moved: a restore or a recovery has given up records that its consumer has read; start the consumer again"
      )
    case .beyondEnd(let end):
      self.init(
        reason: .offsetOutOfRange, "the log ends at offset \(end): a cursor cannot be beyond it",
        metadata: [("end", "\(end)")])
    case .tooMany(let limit):
      self.init(
        reason: .tooManyCursors,
        "the cluster has \(limit) cursors, which is the limit: delete some",
        metadata: [("limit", "\(limit)")])
    case .tooManyOffsets:
      self.init(
        reason: .tooManyCursors,
        "the cursors of topics and Kafka's groups would have more than \(CursorTable.maxOffsets) offsets, or \(CursorTable.maxOffsetBytes) bytes of them: delete some",
        metadata: [("limit", "\(CursorTable.maxOffsets)")])
    }
  }
}
