# What routes.yaml and the methods refer to. Later versions can add members to responses, so only requests forbid others.
securitySchemes:
  certificate: {type: mutualTLS}
  token: {type: http, scheme: bearer, bearerFormat: JWT}
  password: {type: http, scheme: basic}

parameters:
  log: {name: log, in: path, required: true, description: A log or a partition., schema: &text {type: string}, example: orders}
  producerId:
    name: Producer-Id
    in: header
    description: Makes the request safe to repeat. Needs Producer-Epoch and Producer-Seq.
    schema: {type: string, minLength: 1, maxLength: 128}
  producerEpoch:
    name: Producer-Epoch
    in: header
    description: Raise it after a restart.
    schema: &sequence {type: integer, minimum: 0, maximum: 9007199254740991}
  producerSeq: {name: Producer-Seq, in: header, description: Counts the requests of an epoch from 0., schema: *sequence}
  connectVersion: {name: Connect-Protocol-Version, in: header, schema: {type: integer, enum: [1]}}
  connectTimeout: {name: Connect-Timeout-Ms, in: header, schema: {type: integer, minimum: 1, maximum: 9999999999}}

responses:
  Problem:
    description: An error (RFC 9457). A request that is too large or not ASCII gets plain text.
    headers: &retry {Retry-After: {schema: &count {type: integer, minimum: 0}}}
    content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}, text/plain: {schema: *text}}
  MethodError:
    description: An error of the Connect protocol. A request that is too large or not ASCII gets plain text.
    headers: *retry
    content: {application/json: {schema: {$ref: "#/components/schemas/MethodError"}}, text/plain: {schema: *text}}

schemas:
  Problem:
    type: object
    required: [title, status, detail, requestId]
    properties:
      {title: *text, status: *count, detail: *text, reason: *text, requestId: *text,
       metadata: &metadata {type: object, additionalProperties: *text}}
  MethodError:
    type: object
    required: [code, message, details]
    properties:
      code:
        type: string
        enum:
          [canceled, unknown, invalid_argument, deadline_exceeded, not_found, already_exists, permission_denied, resource_exhausted,
           failed_precondition, aborted, out_of_range, unimplemented, internal, unavailable, data_loss, unauthenticated]
      message: *text
      details:
        type: array
        items:
          type: object
          required: [type, value]
          properties:
            type: *text
            value: &base64 {type: string, contentEncoding: base64}
            debug: {type: object, properties: {reason: *text, domain: *text, metadata: *metadata}}

  Encoding: {type: string, enum: [json, text, base64]}
  Record:
    type: object
    required: [offset, time, encoding, value]
    properties: &record
      offset: *count
      time: &time {type: string, format: date-time}
      encoding: &encoding {$ref: "#/components/schemas/Encoding"}
      value: {}
      key: {type: object, required: [encoding, value], properties: {encoding: *encoding, value: *text}}
      hasEmptyKey: &flag {type: boolean}
      hasNullValue: *flag
      headers:
        type: array
        items:
          type: object
          required: [name, encoding, value]
          properties: {name: *text, encoding: *encoding, value: *text, hasNullValue: *flag}
      partition: *count
      position: *text
  NewRecord:
    type: object
    additionalProperties: false
    properties:
      value: {description: "A string is stored as its text, and needs an encoding in a JSON log. Required without hasNullValue."}
      encoding: &anyEncoding {enum: [json, text, base64, null]}
      key: &key {description: "A string, a number, or an object with encoding and value."}
      headers: &headers {type: [object, array, "null"], items: {}, description: "Values like the key by name, or a list as in Record."}
      time: &anyTime {type: [string, "null"], description: RFC 3339; by default the time of the append.}
      hasEmptyKey: &optionalFlag {type: [boolean, "null"]}
      hasNullValue: *optionalFlag
      tags: &tags {type: [array, "null"], items: *key, description: "Each becomes a header distlog-tag, by which reads and guards find the record."}
      id: {type: [string, number, "null"], description: Only for a queue or an indexed log. It drops a write whose ids it knows.}
      delay: &delay {type: [number, string, "null"], description: "Only for a queue. Seconds until the job is due, or a text such as 10m."}
      at: &at {type: [string, integer, "null"], description: "Only for a queue. When the job is due; RFC 3339, or seconds since 1970."}
      offset: &ignored {description: "Only in a record that was read; says where it is from."}
      log: *ignored
      partition: *ignored
      position: *ignored
    examples: [{key: customer-4, value: {item: tea}}]
  Appended:
    type: object
    description: Has records with a partitioner, and else the two offsets. A duplicate has both.
    properties:
      offset: *count
      nextOffset: *count
      duplicate: {type: boolean, description: "The ids exist, so nothing was stored. The request has not used its Producer-Seq."}
      records: {type: array, items: {type: object, required: [partition, offset], properties: {partition: *count, offset: *count}}}
  SingleRecord:
    type: object
    required: [record]
    additionalProperties: false
    properties:
      record:
        type: object
        required: [value]
        additionalProperties: false
        properties: {value: *base64, offset: {description: A number; 0 in a request.}}

  WorkRequest:
    type: object
    required: [worker]
    additionalProperties: false
    properties:
      worker: &worker {type: string, minLength: 1}
      instance: &instance {type: [string, "null"], minLength: 1, maxLength: 128, description: Random for each start of the worker.}
      logs: {type: [array, "null"], maxItems: 100, items: *text, description: Logs or topics. Creates the group if it is missing.}
      max: {type: [integer, "null"], minimum: 1, maximum: 1000, default: 100}
      wait: &workWait {type: [number, "null"], minimum: 0, maximum: 60, default: 20, description: Seconds to wait for a record.}
      lease: &workLease {type: [number, "null"], minimum: 0.1, maximum: 3000, default: 30, description: Seconds until the records go to another worker.}
      encoding: &workEncoding {<<: *anyEncoding, description: Of the records' values. As text large numbers stay exact.}
      receipt: &workReceipt {type: [string, "null"], description: That of the last response.}
      results: &workResults {type: [array, "null"], items: {$ref: "#/components/schemas/WorkResult"}}
      tagFilter: {type: [array, "null"], maxItems: 256, items: {type: string, minLength: 1}, description: The group gets only records with one of these tags. Fixed at its creation.}
      onLost: {enum: [fail, skip, null], default: fail, description: What to do at records that were deleted before the group had handled them.}
      extend: &workExtend {<<: *optionalFlag, description: Only prolong the lease.}
      leave: {<<: *optionalFlag, description: Commit the results and leave the group.}
    examples: [{worker: w1, logs: [orders], wait: 0}]
  QueueWorkRequest:
    type: object
    required: [worker]
    additionalProperties: false
    properties:
      {worker: *worker, instance: *instance, max: {type: [integer, "null"], minimum: 1, maximum: 1000, default: 1},
       wait: *workWait, lease: *workLease, encoding: *workEncoding, receipt: *workReceipt, results: *workResults, extend: *workExtend,
       leave: {<<: *optionalFlag, description: Store the results and give back the other jobs.}}
    examples: [{worker: w1, wait: 0}]
  WorkResult:
    type: object
    description: The record is done, unless the result has error, retryAfter or reject. Those exclude outputs.
    required: [id]
    additionalProperties: false
    properties:
      id: *text
      outputs: {type: [array, "null"], items: {$ref: "#/components/schemas/WorkOutput"}}
      error: &optionalText {type: [string, "null"]}
      retryAfter: {type: [number, "null"], description: Seconds until the next attempt; at most 7 days.}
      reject: {<<: *optionalText, description: Why the record becomes a dead letter at once.}
  WorkOutput:
    type: object
    required: [log]
    additionalProperties: false
    properties:
      {log: *text, value: {description: "As in NewRecord, but in a JSON log a string keeps its quotes."}, encoding: *anyEncoding,
       key: *key, headers: *headers, tags: *tags, time: *anyTime, hasEmptyKey: *optionalFlag, hasNullValue: *optionalFlag,
       partitioner: {<<: *optionalText, description: "Write by key: murmur2 or crc32."},
       id: {description: "As in NewRecord, unless the output is a record that was delivered."}, delay: *delay, at: *at,
       jobId: *ignored, attempt: *ignored, offset: *ignored, slot: *ignored, epoch: *ignored}
  Work:
    type: object
    required: [receipt, records, notAccepted, notes]
    properties:
      receipt: *text
      records:
        type: array
        items:
          type: object
          required: [id, log, attempt, offset, time, encoding, value]
          properties: {<<: *record, id: *text, log: *text, attempt: *count, slot: *count, epoch: *count, jobId: *text}
      leaseEnded: {<<: *flag, description: "Answers extend in a queue: the worker has no jobs any more."}
      notAccepted: {type: array, items: {type: object, required: [id, reason], properties: {id: *text, reason: *text}}}
      notes: &texts {type: array, items: *text}

  Cursor:
    type: object
    required: [log, name, nextOffset, revision, lag, lost, updated, metadata]
    properties:
      {log: *text, name: *text, nextOffset: *count, revision: *count, lag: *count, lost: *count, metadata: *text,
       updated: &optionalTime {type: [string, "null"], format: date-time},
       partitions: &cursors {type: array, items: {$ref: "#/components/schemas/Cursor"}}}
  CursorPage: {type: object, required: [cursors, more], properties: {cursors: *cursors, more: *flag}}
  CursorCommit:
    type: object
    required: [nextOffset]
    additionalProperties: false
    properties:
      nextOffset: {type: [string, integer], minimum: 0, description: A Stream-Next-Offset or an offset.}
      expectedRevision: {type: [integer, string, "null"], minimum: 0}
      allowRewind: *optionalFlag
      metadata: *optionalText
    examples: [{nextOffset: 0}]

  LogPage:
    type: object
    required: [logs, more]
    properties: {logs: {type: array, items: {$ref: "#/components/schemas/Log"}}, more: *flag, total: *count}
  Log:
    type: object
    required: [name, contentType, startOffset, endOffset, records, bytes, closed, lastTimestamp, cursors]
    properties:
      {name: *text, partitionCount: *count, contentType: *text, startOffset: *count, endOffset: *count, stableOffset: *count,
       records: *count, bytes: *count, closed: *flag, lastTimestamp: *optionalTime, compact: *flag, compactAfterMs: *count,
       tombstoneRetentionMs: *count, index: *flag, queue: *flag,
       openTransaction: {type: object, properties: {id: *text, started: *optionalTime, openMs: *count, timeoutMs: *count}},
       cursors: {type: array, items: {type: object, properties: {name: *text, nextOffset: *count, lag: *count, lost: *count}}}}
  ConsumerPage:
    type: object
    required: [consumers, more, total, groupsHidden]
    properties:
      {consumers: {type: array, items: {$ref: "#/components/schemas/Consumer"}}, more: *flag, total: *count, groupsHidden: *flag}
  Consumer:
    type: object
    description: Only /v1/group has members, notes, blocked, partitions and unreadByPartition.
    required: [kind, name, logs, lag, lost, updated]
    properties:
      {kind: {type: string, enum: [cursor, group]}, name: *text, logs: *texts, lag: *count, lost: *count, updated: *optionalTime,
       nextOffset: *count, partitionCount: *count, committedPartitions: *count, oldestWaiting: *optionalTime, memberCount: *count,
       kafkaState: *text, blockedSlots: *count, isolatedSlots: *count, deadLetters: *count, deadLettersWaiting: *count,
       deadLetterLog: *text, redriving: *count, paused: *flag, failing: *flag, notes: *texts, unread: *count, partitionsWithoutOffset: *count,
       unreadByPartition: {type: array, items: {type: object, properties: {log: *text, endOffset: *count, records: *count, unread: *count}}},
       members: {type: array, items: {type: object, properties: {id: *text, name: *text, subject: *text, slots: *count}}},
       blocked: {type: array, items: {$ref: "#/components/schemas/BlockedSlot"}},
       partitions: {type: array, items: {$ref: "#/components/schemas/PartitionProgress"}}}
  BlockedSlot:
    type: object
    properties:
      {slot: *count, attempts: *count, member: *text, log: *text, offset: *count, error: *text, suspect: *flag, rejected: *flag,
       retryAt: *optionalTime}
  PartitionProgress: {type: object, properties: {log: *text, nextOffset: *count, endOffset: *count, lag: *count, member: *text}}
  Cluster:
    type: object
    required: [serverId, clusterId, version, featureLevel, state, leaderId, term, servers, alarms]
    properties:
      {serverId: *text, clusterId: *text, version: *text, featureLevel: *count, state: *text, leaderId: *text, term: *count,
       lastIndex: *count, commitIndex: *count, appliedIndex: *count, started: *optionalTime, plaintext: *text,
       bucket: {$ref: "#/components/schemas/Bucket"},
       servers: {type: array, items: {$ref: "#/components/schemas/Server"}},
       alarms: {type: array, items: {type: object, properties: {serverId: *text, kind: *text, message: *text, since: *optionalTime}}}}
  Bucket:
    type: object
    properties:
      {url: *text, state: *text, detail: *text, advice: *text, disputed: *flag, kept: *texts, bytes: *count, backlogBytes: *count,
       restorePointTime: *optionalTime}
  Server:
    type: object
    required: [id, rpcAddr, role, answers]
    properties:
      {id: *text, rpcAddr: *text, role: {type: string, enum: [leader, voter, learner]}, answers: *flag, matchIndex: *count,
       lastContactMs: *count, replication: *text, version: *text, term: *count, appliedIndex: *count, startOffset: *count,
       logs: *count, records: *count,
       endOffset: *count, lagRecords: *count, lagMs: *count, diskFreeBytes: *count, diskUsedBytes: *count, featureLevel: *count,
       certificateNotAfter: *optionalTime, writeDurations: {type: object, additionalProperties: *count}}
  Caller: {type: object, required: [subject, groups], properties: {subject: *text, issuer: *text, notAfter: *time, groups: *texts}}
