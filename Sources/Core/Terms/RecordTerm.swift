import Jobs
import Protobuf

/// What a record can be found by: its key, one of its headers `distlog-tag`, or its header `distlog-id`.
///
/// Indexes are built from stored records, so the terms of a record must never change. That is why all tags and ids count,
/// however many a Kafka client has written.
package struct RecordTerm: Hashable, Sendable {
  /// The numbers are part of the hashes in index files.
  package enum Kind: UInt8, Sendable { case key, tag, id }

  package let kind: Kind
  /// Not empty.
  package let bytes: [UInt8]

  package init(_ kind: Kind, _ bytes: [UInt8]) { (self.kind, self.bytes) = (kind, bytes) }

  /// Passes each term of an encoded log.v1.Record to `body`. A malformed record has only the terms before its flaw.
  package static func forEach(
    in record: UnsafeRawBufferPointer, _ body: (Kind, UnsafeRawBufferPointer) -> Void
  ) {
    var reader: WireReader = WireReader(record)
    do throws(ProtobufError) {
      while let tag = try reader.next() {
        switch tag {
        case .length(8):
          if case let key = try reader.content(), !key.isEmpty { body(.key, key) }
        case .length(10):
          if let (kind, value) = try term(ofHeader: reader.content()) { body(kind, value) }
        default: try reader.skip(tag)
        }
      }
    } catch {
      return
    }
  }

  private static func term(ofHeader header: UnsafeRawBufferPointer) throws(ProtobufError) -> (
    Kind, UnsafeRawBufferPointer
  )? {
    var reader: WireReader = WireReader(header)
    var name: UnsafeRawBufferPointer = UnsafeRawBufferPointer(start: nil, count: 0)
    var value: UnsafeRawBufferPointer = name
    while let tag = try reader.next() {
      switch tag {
      case .length(1): name = try reader.content()
      case .length(2): value = try reader.content()
      default: try reader.skip(tag)
      }
    }
    guard !value.isEmpty else { return nil }
    if JobHeaders.matches(name, "distlog-tag") { return (.tag, value) }
    return JobHeaders.matches(name, "distlog-id") ? (.id, value) : nil
  }
}
