/// A field of a `TableDrivenMessage`: its description, and how its property is read and written.
@usableFromInline package struct TableField<Message: Sendable>: Sendable {
  package typealias Property<Value> = any WritableKeyPath<Message, Value> & Sendable
  @usableFromInline typealias Read<Value> =
    @Sendable (inout Value, WireTag, inout WireReader) throws(ProtobufError) -> Void

  let description: FieldDescription
  @usableFromInline let tag: WireTag
  /// The tag of one element of a packed field, which a sender need not pack.
  @usableFromInline let elementTag: WireTag?
  @usableFromInline let read: Read<Message>
  @usableFromInline let write: @Sendable (UnsafePointer<Message>, inout WireWriter) -> Void

  private init<Value>(
    _ description: FieldDescription, _ tag: WireTag, _ property: Property<Value>,
    elementTag: WireTag? = nil, read: @escaping Read<Value>,
    write: @escaping @Sendable (UnsafePointer<Value>, inout WireWriter) -> Void
  ) {
    self.description = description
    self.tag = tag
    self.elementTag = elementTag
    // Applying a key path looks up generic types each time, so stored properties are reached by their offset.
    guard let offset = MemoryLayout<Message>.offset(of: property) else {
      self.read = { (message, tag, reader) throws(ProtobufError) in
        try read(&message[keyPath: property], tag, &reader)
      }
      self.write = { message, writer in
        withUnsafePointer(to: message.pointee[keyPath: property]) { write($0, &writer) }
      }
      return
    }
    self.read = { (message, tag, reader) throws(ProtobufError) in
      try withUnsafeMutablePointer(to: &message) { message throws(ProtobufError) in
        let value = (UnsafeMutableRawPointer(message) + offset).assumingMemoryBound(to: Value.self)
        try read(&value.pointee, tag, &reader)
      }
    }
    self.write = { write((UnsafeRawPointer($0) + offset).assumingMemoryBound(to: Value.self), &$1) }
  }

  @inlinable
  func accepts(_ tag: WireTag) -> Bool { tag == self.tag || tag == elementTag }
}

extension TableField {
  package static func bool(_ number: UInt32, _ name: String, _ property: Property<Bool>) -> Self {
    Self(
      FieldDescription(number, name, .bool), .varint(number), property,
      read: { (value, _, reader) throws(ProtobufError) in value = try reader.bool() },
      write: { $1.bool(number, $0.pointee) })
  }

  package static func uint32(
    _ number: UInt32, _ name: String, _ property: Property<UInt32>
  ) -> Self {
    Self(
      FieldDescription(number, name, .uint32), .varint(number), property,
      read: { (value, _, reader) throws(ProtobufError) in value = try reader.uint32() },
      write: { $1.varint(number, $0.pointee) })
  }

  package static func uint64(
    _ number: UInt32, _ name: String, _ property: Property<UInt64>
  ) -> Self {
    Self(
      FieldDescription(number, name, .uint64), .varint(number), property,
      read: { (value, _, reader) throws(ProtobufError) in value = try reader.varint() },
      write: { $1.varint(number, $0.pointee) })
  }

  /// An `optional uint64`, which is written even if it is 0.
  package static func optional(
    _ number: UInt32, _ name: String, _ property: Property<UInt64?>
  ) -> Self {
    Self(
      FieldDescription(number, name, .uint64), .varint(number), property,
      read: { (value, _, reader) throws(ProtobufError) in value = try reader.varint() },
      write: { if let value = $0.pointee { $1.varint(number, value, always: true) } })
  }

  package static func sint64(
    _ number: UInt32, _ name: String, _ property: Property<Int64>
  ) -> Self {
    Self(
      FieldDescription(number, name, .sint64), .varint(number), property,
      read: { (value, _, reader) throws(ProtobufError) in value = try reader.sint64() },
      write: { $1.zigZag(number, $0.pointee) })
  }

  package static func fixed64(
    _ number: UInt32, _ name: String, _ property: Property<UInt64>
  ) -> Self {
    Self(
      FieldDescription(number, name, .fixed64), .fixed64(number), property,
      read: { (value, _, reader) throws(ProtobufError) in value = try reader.fixed64() },
      write: { $1.fixed64(number, $0.pointee) })
  }

  /// An enum, by its raw value: later versions may send values that this one does not list.
  package static func enumeration(
    _ number: UInt32, _ name: String, of typeName: String, _ property: Property<Int32>
  ) -> Self {
    Self(
      FieldDescription(number, name, .enum, of: typeName), .varint(number), property,
      read: { (value, _, reader) throws(ProtobufError) in value = try reader.int32() },
      write: { $1.signed(number, $0.pointee) })
  }

  /// An open enum: a type that has a value for every raw value.
  package static func enumeration<Value: RawRepresentable<Int32> & Sendable>(
    _ number: UInt32, _ name: String, of typeName: String, _ property: Property<Value>
  ) -> Self {
    Self(
      FieldDescription(number, name, .enum, of: typeName), .varint(number), property,
      read: { (value, _, reader) throws(ProtobufError) in
        value = Value(rawValue: try reader.int32()) ?? value
      },
      write: { $1.signed(number, $0.pointee.rawValue) })
  }

  package static func packed(
    _ number: UInt32, _ name: String, _ property: Property<[UInt32]>
  ) -> Self {
    Self(
      FieldDescription(number, name, .uint32, repeated: true), .length(number), property,
      elementTag: .varint(number),
      read: { (values, tag, reader) throws(ProtobufError) in
        try reader.varints(tag, appendingTo: &values)
      },
      write: { $1.packed(number, $0.pointee) { $0.rawVarint(UInt64($1)) } })
  }

  package static func packed(
    _ number: UInt32, _ name: String, _ property: Property<[UInt64]>
  ) -> Self {
    Self(
      FieldDescription(number, name, .uint64, repeated: true), .length(number), property,
      elementTag: .varint(number),
      read: { (values, tag, reader) throws(ProtobufError) in
        try reader.varints(tag, appendingTo: &values)
      },
      write: { $1.packed(number, $0.pointee) { $0.rawVarint($1) } })
  }

  package static func string(
    _ number: UInt32, _ name: String, _ property: Property<String>
  ) -> Self {
    Self(
      FieldDescription(number, name, .string), .length(number), property,
      read: { (value, _, reader) throws(ProtobufError) in value = try reader.string(field: number)
      },
      write: { $1.string(number, $0.pointee) })
  }

  package static func bytes(
    _ number: UInt32, _ name: String, _ property: Property<[UInt8]>
  ) -> Self {
    Self(
      FieldDescription(number, name, .bytes), .length(number), property,
      read: { (value, _, reader) throws(ProtobufError) in value = try reader.byteArray() },
      write: { $1.bytes(number, $0.pointee) })
  }

  package static func strings(
    _ number: UInt32, _ name: String, _ property: Property<[String]>
  ) -> Self {
    Self(
      FieldDescription(number, name, .string, repeated: true), .length(number), property,
      read: { (values, _, reader) throws(ProtobufError) in
        values.append(try reader.string(field: number))
      },
      write: { for text in $0.pointee { $1.string(number, text, always: true) } })
  }

  /// - Parameter entry: full name of the message that stands for an entry of the map.
  package static func map(
    _ number: UInt32, _ name: String, of entry: String, _ property: Property<StringMap>
  ) -> Self {
    Self(
      FieldDescription(number, name, .message, of: entry, repeated: true), .length(number),
      property,
      read: { (map, _, reader) throws(ProtobufError) in try reader.entry(into: &map, field: number)
      },
      write: { $1.map(number, $0.pointee) })
  }

  package static func numbers(
    _ number: UInt32, _ name: String, of entry: String, _ property: Property<NumberMap>
  ) -> Self {
    Self(
      FieldDescription(number, name, .message, of: entry, repeated: true), .length(number),
      property,
      read: { (map, _, reader) throws(ProtobufError) in try reader.entry(into: &map, field: number)
      },
      write: { $1.map(number, $0.pointee) })
  }

  package static func message<Value: ProtobufMessage>(
    _ number: UInt32, _ name: String, _ property: Property<Value?>
  ) -> Self {
    Self(
      FieldDescription(number, name, .message, of: Value.descriptorName), .length(number), property,
      read: { (value, _, reader) throws(ProtobufError) in try reader.message(into: &value) },
      write: { $1.message(number, $0.pointee) })
  }

  package static func messages<Value: ProtobufMessage>(
    _ number: UInt32, _ name: String, _ property: Property<[Value]>
  ) -> Self {
    Self(
      FieldDescription(number, name, .message, of: Value.descriptorName, repeated: true),
      .length(number), property,
      read: { (values, _, reader) throws(ProtobufError) in try reader.message(appendingTo: &values)
      },
      write: { $1.messages(number, $0.pointee) })
  }
}
