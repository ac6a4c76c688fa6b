package import Protobuf

/// One request of a worker's loop.
package struct WorkQueueRequest: APIMessage {
  package var queue: String = ""
  package var worker: String = ""
  package var instance: [UInt8] = []
  package var receipt: [UInt8] = []
  package var results: [JobResult] = []
  package var max: UInt32 = 0
  package var waitMs: UInt32 = 0
  package var leaseMs: UInt32 = 0
  package var extend: Bool = false
  package var leave: Bool = false
  package var restartLimit: Bool = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "queue", \.queue),
    .string(2, "worker", \.worker),
    .bytes(3, "instance", \.instance),
    .bytes(4, "receipt", \.receipt),
    .messages(5, "results", \.results),
    .uint32(6, "max", \.max),
    .uint32(7, "wait_ms", \.waitMs),
    .uint32(8, "lease_ms", \.leaseMs),
    .bool(9, "extend", \.extend),
    .bool(10, "leave", \.leave),
    .bool(11, "restart_limit", \.restartLimit),
  ]
}

/// What a worker says about one job.
package struct JobResult: APIMessage {
  package var offset: UInt64 = 0
  package var outputs: [JobOutput] = []
  package var error: String = ""
  package var retryAfterMs: UInt32 = 0
  package var neverRetry: Bool = false
  package var crashed: Bool = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .uint64(1, "offset", \.offset),
    .messages(2, "outputs", \.outputs),
    .string(3, "error", \.error),
    .uint32(4, "retry_after_ms", \.retryAfterMs),
    .bool(5, "never_retry", \.neverRetry),
    .bool(6, "crashed", \.crashed),
  ]
}

package struct JobOutput: APIMessage {
  package var log: String = ""
  package var record: Record?
  package var partitioner: KeyPartitioner = .unspecified

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "log", \.log),
    .message(2, "record", \.record),
    .enumeration(3, "partitioner", of: "log.v1.Partitioner", \.partitioner.rawValue),
  ]
}

package struct WorkQueueResponse: APIMessage {
  package var receipt: [UInt8] = []
  package var jobs: [Job] = []
  package var notAccepted: [UInt64] = []
  package var notes: [String] = []
  package var leaseEnded: Bool = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .bytes(1, "receipt", \.receipt),
    .messages(2, "jobs", \.jobs),
    .packed(3, "not_accepted", \.notAccepted),
    .strings(4, "notes", \.notes),
    .bool(5, "lease_ended", \.leaseEnded),
  ]
}

/// A job that a worker gets.
package struct Job: APIMessage {
  package var record: Record?
  package var attempt: UInt32 = 0

  package init() {}

  package static let table: [TableField<Self>] = [
    .message(1, "record", \.record),
    .uint32(2, "attempt", \.attempt),
  ]
}
