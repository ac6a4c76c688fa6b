package import Protobuf

/// Where a job is in its life. A later server may send other values.
package struct JobState: RawRepresentable, Hashable, Sendable {
  package var rawValue: Int32

  package init(rawValue: Int32) { self.rawValue = rawValue }

  package static let unspecified = Self(rawValue: 0)
  package static let ready = Self(rawValue: 1)
  package static let delayed = Self(rawValue: 2)
  package static let running = Self(rawValue: 3)
  package static let dead = Self(rawValue: 4)
  package static let handled = Self(rawValue: 5)
  package static let cancelled = Self(rawValue: 6)
  package static let discarded = Self(rawValue: 7)
  package static let finished = Self(rawValue: 8)
  package static let retrying = Self(rawValue: 9)
}

package struct JobRequest: APIMessage {
  package var queue: String = ""
  package var id: String = ""
  package var offset: UInt64 = 0

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "queue", \.queue),
    .string(2, "id", \.id),
    .uint64(3, "offset", \.offset),
  ]
}

/// What became of a job.
package struct JobInfo: APIMessage {
  package var offset: UInt64 = 0
  package var id: String = ""
  package var state: JobState = .unspecified
  package var attempts: UInt32 = 0
  package var error: String = ""
  package var dueUnixNano: UInt64 = 0
  package var changedUnixNano: UInt64 = 0
  package var worker: String = ""
  package var record: Record?

  package init() {}

  package static let table: [TableField<Self>] = [
    .uint64(1, "offset", \.offset),
    .string(2, "id", \.id),
    .enumeration(3, "state", of: "log.v1.JobState", \.state.rawValue),
    .uint32(4, "attempts", \.attempts),
    .string(5, "error", \.error),
    .fixed64(6, "due_unix_nano", \.dueUnixNano),
    .fixed64(7, "changed_unix_nano", \.changedUnixNano),
    .string(8, "worker", \.worker),
    .message(9, "record", \.record),
  ]
}

package struct ListJobsRequest: APIMessage {
  package var queue: String = ""
  package var state: JobState = .unspecified
  package var fromOffset: UInt64 = 0
  package var limit: UInt32 = 0
  package var error: String = ""
  package var upcoming: Bool = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "queue", \.queue),
    .enumeration(2, "state", of: "log.v1.JobState", \.state.rawValue),
    .uint64(3, "from_offset", \.fromOffset),
    .uint32(4, "limit", \.limit),
    .string(5, "error", \.error),
    .bool(6, "upcoming", \.upcoming),
  ]
}

package struct ListJobsResponse: APIMessage {
  package var jobs: [JobInfo] = []
  package var more: Bool = false
  package var nextOffset: UInt64 = 0
  package var filtered: Bool = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .messages(1, "jobs", \.jobs),
    .bool(2, "more", \.more),
    .uint64(3, "next_offset", \.nextOffset),
    .bool(4, "filtered", \.filtered),
  ]
}

package struct RedriveJobsRequest: APIMessage {
  package var queue: String = ""
  package var offsets: [UInt64] = []
  package var ids: [String] = []
  package var all: Bool = false
  package var discard: Bool = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "queue", \.queue),
    .packed(2, "offsets", \.offsets),
    .strings(3, "ids", \.ids),
    .bool(4, "all", \.all),
    .bool(5, "discard", \.discard),
  ]
}

package struct RedriveJobsResponse: APIMessage {
  package var count: UInt64 = 0
  package var queue: QueueInfo?

  package init() {}

  package static let table: [TableField<Self>] = [
    .uint64(1, "count", \.count),
    .message(2, "queue", \.queue),
  ]
}
