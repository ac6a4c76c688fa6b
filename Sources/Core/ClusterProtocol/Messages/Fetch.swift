package import Protobuf

/// Requests committed entries from another server, to replace damaged ones on the requester's disk.
package struct FetchRequest: ProtobufMessage {
  package var clusterID = ""
  package var logID = ""
  package var index: UInt64 = 0
  /// Index after the last entry needed; 0 = as many as fit in one response.
  package var endIndex: UInt64 = 0
  /// Whether to return only the live records of the entries, as a pack has them.
  package var onlyLive = false
  /// Whether the requester knows `FetchResponse.isUnlinked`. Version 1.1 would store such pieces as if they had links.
  package var takesUnlinked: Bool = false

  package init() {}

  package static let descriptorName = "raft.v1.FetchRequest"
  package static let fields = [
    FieldDescription(1, "cluster_id", .string), FieldDescription(2, "log_id", .string),
    FieldDescription(3, "index", .uint64), FieldDescription(4, "end_index", .uint64),
    FieldDescription(5, "only_live", .bool), FieldDescription(6, "takes_unlinked", .bool),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): clusterID = try reader.string(field: 1)
      case .length(2): logID = try reader.string(field: 2)
      case .varint(3): index = try reader.varint()
      case .varint(4): endIndex = try reader.varint()
      case .varint(5): onlyLive = try reader.bool()
      case .varint(6): takesUnlinked = try reader.bool()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.string(1, clusterID)
    writer.string(2, logID)
    writer.varint(3, index)
    writer.varint(4, endIndex)
    writer.bool(5, onlyLive)
    writer.bool(6, takesUnlinked)
  }
}

/// Committed entries for the repair of another server's log, in the format of the log on disk.
package struct FetchResponse: ProtobufMessage {
  /// The entries. Empty if the first requested one was removed from the log.
  package var frames: [UInt8] = []
  /// The answering server may have removed the entries up to this index from its log, as in `LogStart.index`.
  package var startIndex: UInt64 = 0
  /// The answering server has packed the entries up to this index.
  package var packedIndex: UInt64 = 0
  /// With `onlyLive`: the last entry of the answer, and the entry by which all records that it lacks were deleted.
  package var lastIndex: UInt64 = 0
  package var asOfIndex: UInt64 = 0
  /// With `onlyLive`: whether links may no longer lead to all records, so that they need a pack of format 2.
  package var isUnlinked: Bool = false
  /// With `onlyLive`: whether removed records may be missing.
  package var lacksRemoved: Bool = false
  /// With `onlyLive`, instead of records: the manifest that covers the entries, if the server has evicted them.
  /// `packedIndex` is then its last evicted entry.
  package var manifest: String = ""

  package init() {}

  package static let descriptorName = "raft.v1.FetchResponse"
  package static let fields = [
    FieldDescription(1, "frames", .bytes), FieldDescription(2, "start_index", .uint64),
    FieldDescription(3, "packed_index", .uint64), FieldDescription(4, "last_index", .uint64),
    FieldDescription(5, "as_of_index", .uint64),
    FieldDescription(6, "is_unlinked", .bool),
    FieldDescription(7, "lacks_removed", .bool),
    FieldDescription(8, "manifest", .string),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): frames = try reader.byteArray()
      case .varint(2): startIndex = try reader.varint()
      case .varint(3): packedIndex = try reader.varint()
      case .varint(4): lastIndex = try reader.varint()
      case .varint(5): asOfIndex = try reader.varint()
      case .varint(6): isUnlinked = try reader.bool()
      case .varint(7): lacksRemoved = try reader.bool()
      case .length(8): manifest = try reader.string(field: 8)
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.bytes(1, frames)
    writer.varint(2, startIndex)
    writer.varint(3, packedIndex)
    writer.varint(4, lastIndex)
    writer.varint(5, asOfIndex)
    writer.bool(6, isUnlinked)
    writer.bool(7, lacksRemoved)
    writer.string(8, manifest)
  }
}
