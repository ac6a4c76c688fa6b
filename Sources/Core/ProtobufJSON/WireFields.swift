import Protobuf

/// The fields of a serialized message, without their meaning. Valid as long as the message's bytes are.
struct WireFields {
  enum Value {
    case number(UInt64)
    case content(UnsafeRawBufferPointer)
  }

  private(set) var all: [(number: UInt32, value: Value)] = []

  /// - Parameter parts: the occurrences of one message, which protobuf merges.
  init(_ parts: [UnsafeRawBufferPointer]) throws(MappingError) {
    do throws(ProtobufError) {
      for part in parts {
        var reader = WireReader(part)
        while let tag = try reader.next() {
          switch tag {
          case .varint(let field): all.append((field, .number(try reader.varint())))
          case .fixed32(let field): all.append((field, .number(UInt64(try reader.fixed32()))))
          case .fixed64(let field): all.append((field, .number(try reader.fixed64())))
          case .length(let field): all.append((field, .content(try reader.content())))
          case .startGroup, .endGroup: try reader.skip(tag)
          }
        }
      }
    } catch {
      throw MappingError("is not valid protobuf: \(error)")
    }
  }

  func number(_ field: UInt32) -> UInt64? {
    for case (field, .number(let value)) in all.reversed() { return value }
    return nil
  }

  func contents(_ field: UInt32) -> [UnsafeRawBufferPointer] {
    var found: [UnsafeRawBufferPointer] = []
    for case (field, .content(let bytes)) in all { found.append(bytes) }
    return found
  }

  func text(_ field: UInt32) -> String {
    contents(field).last.map { String(decoding: $0, as: UTF8.self) } ?? ""
  }

  func messages(_ field: UInt32) throws(MappingError) -> [WireFields] {
    try contents(field).map { bytes throws(MappingError) in try WireFields([bytes]) }
  }

  /// The elements of a repeated field, packed or not.
  func numbers(_ field: UInt32, of kind: IntegerKind) throws(MappingError) -> [UInt64] {
    var found: [UInt64] = []
    for (number, value) in all where number == field {
      switch value {
      case .number(let single): found.append(single)
      case .content(let packed):
        var reader = WireReader(packed)
        do throws(ProtobufError) {
          while !reader.isAtEnd {
            switch (kind.encoding, kind.bits) {
            case (.fixed, 32): found.append(UInt64(try reader.fixed32()))
            case (.fixed, _): found.append(try reader.fixed64())
            default: found.append(try reader.varint())
            }
          }
        } catch {
          throw MappingError("is not valid protobuf: \(error)")
        }
      }
    }
    return found
  }
}
