package import Protobuf

/// The settings of a queue. Protos/log.proto describes the fields of all messages about queues.
package struct QueueConfig: APIMessage {
  package var maxAttempts: UInt32 = 0
  package var retryDelayMs: UInt32 = 0
  package var processingLimitMs: UInt32 = 0
  package var idWindowMs: Int64 = 0
  package var maxJobs: UInt64 = 0
  package var paused: Toggle = .unspecified
  package var contentType: String = ""

  package init() {}

  package static let table: [TableField<Self>] = [
    .uint32(1, "max_attempts", \.maxAttempts),
    .uint32(2, "retry_delay_ms", \.retryDelayMs),
    .uint32(3, "processing_limit_ms", \.processingLimitMs),
    .sint64(4, "id_window_ms", \.idWindowMs),
    .uint64(5, "max_jobs", \.maxJobs),
    .toggle(6, "paused", \.paused),
    .string(7, "content_type", \.contentType),
  ]
}

/// A queue's settings and counts.
package struct QueueInfo: APIMessage {
  package var name: String = ""
  package var config: QueueConfig?
  package var ready: UInt64 = 0
  package var delayed: UInt64 = 0
  package var running: UInt64 = 0
  package var dead: UInt64 = 0
  package var oldestReadyMs: UInt64 = 0
  package var workers: UInt32 = 0
  package var bytes: UInt64 = 0
  package var handled: UInt64 = 0
  package var failures: UInt64 = 0
  package var duplicates: UInt64 = 0
  package var counting: Bool = false
  package var idWindowShrunk: Bool = false
  package var createdUnixNano: UInt64 = 0

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "name", \.name),
    .message(2, "config", \.config),
    .uint64(3, "ready", \.ready),
    .uint64(4, "delayed", \.delayed),
    .uint64(5, "running", \.running),
    .uint64(6, "dead", \.dead),
    .uint64(7, "oldest_ready_ms", \.oldestReadyMs),
    .uint32(8, "workers", \.workers),
    .uint64(9, "bytes", \.bytes),
    .uint64(10, "handled", \.handled),
    .uint64(11, "failures", \.failures),
    .uint64(12, "duplicates", \.duplicates),
    .bool(13, "counting", \.counting),
    .bool(14, "id_window_shrunk", \.idWindowShrunk),
    .fixed64(15, "created_unix_nano", \.createdUnixNano),
  ]
}

package struct CreateQueueRequest: APIMessage {
  package var queue: String = ""
  package var config: QueueConfig?
  package var ifNotExists: Bool = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "queue", \.queue),
    .message(2, "config", \.config),
    .bool(3, "if_not_exists", \.ifNotExists),
  ]
}

package struct UpdateQueueRequest: APIMessage {
  package var queue: String = ""
  package var config: QueueConfig?

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "queue", \.queue),
    .message(2, "config", \.config),
  ]
}

package struct DescribeQueueRequest: APIMessage {
  package var queue: String = ""

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "queue", \.queue)
  ]
}

package struct ListQueuesRequest: APIMessage {
  package var prefix: String = ""
  package var after: String = ""
  package var limit: UInt32 = 0

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "prefix", \.prefix),
    .string(2, "after", \.after),
    .uint32(3, "limit", \.limit),
  ]
}

package struct ListQueuesResponse: APIMessage {
  package var queues: [QueueInfo] = []
  package var more: Bool = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .messages(1, "queues", \.queues),
    .bool(2, "more", \.more),
  ]
}
