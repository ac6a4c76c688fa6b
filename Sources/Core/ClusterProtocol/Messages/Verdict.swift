package import Protobuf

/// What the server that has received a write has found in the index of the write's log.
package struct Verdict: TableDrivenMessage, Equatable {
  /// The numbers are sent to the leader.
  package enum Finding: UInt32, Sendable {
    case nothing
    /// A conflict: the only one of `witnesses` has such a term.
    case key, tag, id
    /// All ids exist with the same keys and values. `offsets` has one for each record, or none if the request has no id.
    case duplicate
    /// Two records of the request have the same id.
    case repeatedID
  }

  /// The id of the log that was searched; 0 if this server knows no indexed log of that name.
  package var log: UInt64 = 0
  package var history: UInt64 = 0
  /// The verdict says nothing about the records from this offset on.
  package var end: UInt64 = 0
  /// One for each id, and for each term of a guard.
  package var hashes: [UInt32] = []
  package var guards: [GuardOrigin] = []
  /// The offsets of the records on which the finding rests.
  package var witnesses: [UInt64] = []
  package var offsets: [UInt64] = []
  private var number: UInt32 = 0

  package var finding: Finding {
    get { Finding(rawValue: number) ?? .key }
    set { number = newValue.rawValue }
  }

  package init() {}

  package static let descriptorName: String = "raft.v1.Verdict"
  package static let table: [TableField<Self>] = [
    .uint64(1, "log", \.log),
    .uint64(2, "history", \.history),
    .uint64(3, "end", \.end),
    .packed(4, "hashes", \.hashes),
    .messages(5, "guards", \.guards),
    .uint32(6, "finding", \.number),
    .packed(7, "witnesses", \.witnesses),
    .packed(8, "offsets", \.offsets),
  ]
}

/// A guard without its terms: up to where its client has read, and in which log and history.
package struct GuardOrigin: TableDrivenMessage, Equatable {
  package var offset: UInt64 = 0
  /// 0 if the client has given only an offset.
  package var log: UInt64 = 0
  package var history: UInt64?
  /// As in `LogAPI.Guard`.
  package var erasures: UInt64 = 0
  /// One more than the number of records that the client has seen of the terms; 0 if that is unknown, or no longer true.
  package var records: UInt64 = 0

  package init() {}

  package init(offset: UInt64, log: UInt64 = 0, history: UInt64? = nil, erasures: UInt64 = 0) {
    (self.offset, self.log, self.history, self.erasures) = (offset, log, history, erasures)
  }

  package static let descriptorName: String = "raft.v1.GuardOrigin"
  package static let table: [TableField<Self>] = [
    .uint64(1, "offset", \.offset),
    .uint64(2, "log", \.log),
    .optional(3, "history", \.history),
    .uint64(4, "erasures", \.erasures),
    .uint64(5, "records", \.records),
  ]
}
