package import Protobuf

/// An open transaction of a Kafka producer.
package struct TransactionInfo: APIMessage {
  /// Escaped, as in access rules.
  package var id: String = ""
  package var startedUnixNano: UInt64 = 0
  package var openMs: UInt64 = 0
  package var timeoutMs: UInt32 = 0
  /// This and the following are empty in a `LogInfo`.
  package var subject: String = ""
  package var partitions: UInt32 = 0
  package var topics: [String] = []
  package var groups: [String] = []

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "id", \.id), .fixed64(2, "started_unix_nano", \.startedUnixNano),
    .uint64(3, "open_ms", \.openMs), .uint32(4, "timeout_ms", \.timeoutMs),
    .string(5, "subject", \.subject), .uint32(6, "partitions", \.partitions),
    .strings(7, "topics", \.topics), .strings(8, "groups", \.groups),
  ]
}

package struct ListTransactionsRequest: APIMessage {
  /// Empty for all.
  package var id: String = ""
  /// The last id of the previous page.
  package var after: String = ""

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "id", \.id), .string(2, "after", \.after),
  ]
}

package struct ListTransactionsResponse: APIMessage {
  package var transactions: [TransactionInfo] = []
  /// Whether there is another page.
  package var more: Bool = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .messages(1, "transactions", \.transactions), .bool(2, "more", \.more),
  ]
}

package struct AbortTransactionRequest: APIMessage {
  package var id: String = ""

  package init() {}

  package static let table: [TableField<Self>] = [.string(1, "id", \.id)]
}

package struct AbortTransactionResponse: APIMessage {
  package init() {}

  package static let table: [TableField<Self>] = []
}
