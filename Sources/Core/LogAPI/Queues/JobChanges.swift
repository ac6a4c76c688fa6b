package import Protobuf

/// What `ChangeJobsRequest` does.
package enum JobAction: Int32, Sendable {
  case retry = 1
  case redrive, discard, purge

  /// The action that the access rules must allow.
  package var right: String { self == .retry || self == .redrive ? "work" : "truncate" }
}

package struct ChangeJobsRequest: APIMessage {
  /// Asks for a scope, and changes nothing. A repeat of a request without one would take the jobs that have come since.
  package static let newScope: String = "new"

  package var queue: String = ""
  package var offsets: [UInt64] = []
  package var ids: [String] = []
  package var all: Bool = false
  /// Raw value of `JobAction`.
  package var action: Int32 = 0
  package var error: String = ""
  package var state: JobState = .unspecified
  package var dryRun: Bool = false
  package var position: UInt64 = 0
  package var scope: String = ""

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "queue", \.queue),
    .packed(2, "offsets", \.offsets),
    .strings(3, "ids", \.ids),
    .bool(4, "all", \.all),
    .enumeration(5, "action", of: "log.v1.JobAction", \.action),
    .string(6, "error", \.error),
    .enumeration(7, "state", of: "log.v1.JobState", \.state.rawValue),
    .bool(8, "dry_run", \.dryRun),
    .uint64(9, "position", \.position),
    .string(10, "scope", \.scope),
  ]
}

package struct ChangeJobsResponse: APIMessage {
  package var count: UInt64 = 0
  package var more: Bool = false
  package var position: UInt64 = 0
  package var scope: String = ""

  package init() {}

  package static let table: [TableField<Self>] = [
    .uint64(1, "count", \.count),
    .bool(2, "more", \.more),
    .uint64(3, "position", \.position),
    .string(4, "scope", \.scope),
  ]
}

package struct ListJobErrorsRequest: APIMessage {
  package var queue: String = ""
  package var position: UInt64 = 0
  package var scope: String = ""

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "queue", \.queue),
    .uint64(2, "position", \.position),
    .string(3, "scope", \.scope),
  ]
}

package struct ListJobErrorsResponse: APIMessage {
  package var errors: [JobErrorCount] = []
  package var more: Bool = false
  package var position: UInt64 = 0
  package var scope: String = ""

  package init() {}

  package static let table: [TableField<Self>] = [
    .messages(1, "errors", \.errors),
    .bool(2, "more", \.more),
    .uint64(3, "position", \.position),
    .string(4, "scope", \.scope),
  ]
}

package struct JobErrorCount: APIMessage {
  package var line: String = ""
  package var dead: UInt64 = 0
  package var retrying: UInt64 = 0
  package var exampleOffset: UInt64 = 0

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "line", \.line),
    .uint64(2, "dead", \.dead),
    .uint64(3, "retrying", \.retrying),
    .uint64(4, "example_offset", \.exampleOffset),
  ]
}
