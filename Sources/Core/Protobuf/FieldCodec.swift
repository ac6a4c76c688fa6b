/// Reads and writes one property of a message through its address. A key path or a closure for each field would take ten
/// times as long, and a checkpoint has millions of fields.
@usableFromInline struct FieldCodec: Sendable {
  @usableFromInline typealias Read =
    @Sendable (UnsafeMutableRawPointer, inout WireReader) throws(ProtobufError) -> Void
  @usableFromInline typealias Write = @Sendable (UnsafeMutableRawPointer, inout WireWriter) -> Void

  /// The type of the property, and its encoding.
  enum Storage: Sendable {
    case bool, uint32, uint64, optionalUInt64, int32, int64, sint64, fixed64
    case string, strings, bytes, packed32, packed64, stringMap, numberMap
    case nested
  }

  let number: UInt32
  let storage: Storage
  /// Position of the property in the message, in bytes.
  let offset: Int
  /// For `nested`: a message, or an array of them. As a payload of `Storage`, they would slow down all fields.
  let nested: (read: Read, write: Write)?

  @inline(__always)
  func read(
    _ tag: WireTag, from reader: inout WireReader, into message: UnsafeMutableRawPointer
  ) throws(ProtobufError) {
    let value = message + offset
    switch storage {
    case .bool: value[Bool.self] = try reader.bool()
    case .uint32: value[UInt32.self] = try reader.uint32()
    case .uint64: value[UInt64.self] = try reader.varint()
    case .optionalUInt64: value[UInt64?.self] = try reader.varint()
    case .int32: value[Int32.self] = try reader.int32()
    case .int64: value[Int64.self] = try reader.int64()
    case .sint64: value[Int64.self] = try reader.sint64()
    case .fixed64: value[UInt64.self] = try reader.fixed64()
    case .string: value[String.self] = try reader.string(field: number)
    case .strings: value[[String].self].append(try reader.string(field: number))
    case .bytes: value[[UInt8].self] = try reader.byteArray()
    case .packed32: try reader.varints(tag, appendingTo: &value[[UInt32].self])
    case .packed64: try reader.varints(tag, appendingTo: &value[[UInt64].self])
    case .stringMap: try reader.entry(into: &value[StringMap.self], field: number)
    case .numberMap: try reader.entry(into: &value[NumberMap.self], field: number)
    case .nested: try nested?.read(value, &reader)
    }
  }

  @inline(__always)
  func write(from message: UnsafeRawPointer, to writer: inout WireWriter) {
    let value = UnsafeMutableRawPointer(mutating: message + offset)
    switch storage {
    case .bool: writer.bool(number, value[Bool.self])
    case .uint32: writer.varint(number, value[UInt32.self])
    case .uint64: writer.varint(number, value[UInt64.self])
    case .optionalUInt64:
      if let present = value[UInt64?.self] { writer.varint(number, present, always: true) }
    case .int32: writer.signed(number, value[Int32.self])
    case .int64: writer.signed(number, value[Int64.self])
    case .sint64: writer.varint(number, Varint.zigZag(value[Int64.self]))
    case .fixed64: writer.fixed64(number, value[UInt64.self])
    case .string: writer.string(number, value[String.self])
    case .strings: for text in value[[String].self] { writer.string(number, text, always: true) }
    case .bytes: writer.bytes(number, value[[UInt8].self])
    case .packed32: writer.packed(number, value[[UInt32].self]) { $0.rawVarint(UInt64($1)) }
    case .packed64: writer.packed(number, value[[UInt64].self]) { $0.rawVarint($1) }
    case .stringMap: writer.map(number, value[StringMap.self])
    case .numberMap: writer.map(number, value[NumberMap.self])
    case .nested: nested?.write(value, &writer)
    }
  }
}

extension UnsafeMutableRawPointer {
  /// The value at this address, which must have that type.
  @inlinable
  subscript<Value>(type: Value.Type) -> Value {
    unsafeAddress { UnsafePointer(assumingMemoryBound(to: type)) }
    nonmutating unsafeMutableAddress { assumingMemoryBound(to: type) }
  }
}
