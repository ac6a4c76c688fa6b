package import Protobuf

/// Asks for the latest record of a key.
package struct GetLatestRequest: APIMessage {
  /// A topic's name means all its partitions.
  package var log: String = ""
  package var key: [UInt8] = []
  /// How long to wait for open transactions; 0 for most of the call's deadline.
  package var waitMs: UInt32 = 0

  package init() {}

  package init(log: String, key: [UInt8]) { (self.log, self.key) = (log, key) }

  package static let table: [TableField<Self>] = [
    .string(1, "log", \.log), .bytes(2, "key", \.key), .uint32(3, "wait_ms", \.waitMs),
  ]
}

/// The latest record of a key.
package struct GetLatestResponse: APIMessage {
  package var record: Record?
  /// The log or partition that has the record.
  package var log: String = ""

  package init() {}

  package static let table: [TableField<Self>] = [
    .message(1, "record", \.record), .string(2, "log", \.log),
  ]
}
