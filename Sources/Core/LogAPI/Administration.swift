package import Protobuf

/// Raises the cluster's feature level, the set of features in use, to the highest level that all members support.
package struct FinishUpgradeRequest: APIMessage {
  package init() {}

  package static let table: [TableField<Self>] = []
}

package struct AddServerRequest: APIMessage {
  package var id = ""
  package var rpcAddr = ""
  package var role = ServerRole(rawValue: 0)

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "id", \.id),
    .string(2, "rpc_addr", \.rpcAddr),
    .role(3, "role", \.role),
  ]
}

/// Makes a learner a voter.
package struct PromoteServerRequest: APIMessage {
  package var id = ""

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "id", \.id)
  ]
}

package struct RemoveServerRequest: APIMessage {
  package var id = ""
  package var force = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "id", \.id),
    .bool(2, "force", \.force),
  ]
}

package struct TransferLeadershipRequest: APIMessage {
  /// Id of the new leader; empty for the server with the most up-to-date log.
  package var toID = ""
  package var log = ""

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "to_id", \.toID),
    .string(2, "log", \.log),
  ]
}

/// Requests a checksum of the records that the called server stores.
package struct ChecksumRequest: APIMessage {
  package var log = ""
  package var fromOffset: UInt64 = 0
  package var toOffset: UInt64 = 0
  package var skipEvicted: Bool = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "log", \.log),
    .uint64(2, "from_offset", \.fromOffset),
    .uint64(3, "to_offset", \.toOffset),
    .bool(4, "skip_evicted", \.skipEvicted),
  ]
}

/// CRC-32C of the stored records in a range of offsets.
package struct ChecksumResponse: APIMessage {
  package var crc32c: UInt32 = 0
  package var records: UInt64 = 0
  package var fromOffset: UInt64 = 0
  package var toOffset: UInt64 = 0
  /// Number of offsets that compaction has removed from the whole log.
  package var removedRecords: UInt64 = 0
  /// If not 0, nothing was read, because the records before this offset are only in the bucket.
  package var evictedEnd: UInt64 = 0

  package init() {}

  package static let table: [TableField<Self>] = [
    .uint32(1, "crc32c", \.crc32c),
    .uint64(2, "records", \.records),
    .uint64(3, "from_offset", \.fromOffset),
    .uint64(4, "to_offset", \.toOffset),
    .uint64(5, "removed_records", \.removedRecords),
    .uint64(6, "evicted_end", \.evictedEnd),
  ]
}
