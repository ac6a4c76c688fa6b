package import Protobuf

/// A message whose fields are read and written as a table describes them. Messages that contain records use code for
/// each field instead, which is faster.
package protocol TableDrivenMessage: ProtobufMessage {
  /// All fields, ordered by field number.
  static var table: [TableField<Self>] { get }
}

extension TableDrivenMessage {
  package static var fields: [FieldDescription] { table.map(\.description) }

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      if let field = Self.table.first(where: { $0.tag == tag }) {
        try field.read(&self, &reader)
      } else if let read = Self.table.first(where: { tag == .varint($0.description.number) })?
        .readUnpacked
      {
        try read(&self, &reader)
      } else {
        try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    for field in Self.table { field.write(self, &writer) }
  }
}

/// A field of a `TableDrivenMessage`.
package struct TableField<Message: Sendable>: Sendable {
  package typealias Property<Value> = any WritableKeyPath<Message, Value> & Sendable

  let description: FieldDescription
  let tag: WireTag
  let read: @Sendable (inout Message, inout WireReader) throws(ProtobufError) -> Void
  let write: @Sendable (Message, inout WireWriter) -> Void
  /// Of repeated numbers, which a sender need not pack.
  var readUnpacked: (@Sendable (inout Message, inout WireReader) throws(ProtobufError) -> Void)?
}

/// Reads a property by its offset. Applying a key path looks up generic types each time.
private struct StoredProperty<Message: Sendable, Value>: Sendable {
  private let path: TableField<Message>.Property<Value>
  private let offset: Int?

  init(_ path: TableField<Message>.Property<Value>) {
    (self.path, offset) = (path, MemoryLayout<Message>.offset(of: path))
  }

  @inline(__always)
  func value(in message: Message) -> Value {
    guard let offset else { return message[keyPath: path] }
    return withUnsafePointer(to: message) {
      (UnsafeRawPointer($0) + offset).assumingMemoryBound(to: Value.self).pointee
    }
  }
}

extension TableField {
  package static func bool(_ number: UInt32, _ name: String, _ property: Property<Bool>) -> Self {
    varint(number, name, .bool, property, decode: { $0 != 0 }, encode: { $0 ? 1 : 0 })
  }

  package static func uint32(
    _ number: UInt32, _ name: String, _ property: Property<UInt32>
  ) -> Self {
    varint(
      number, name, .uint32, property, decode: { UInt32(truncatingIfNeeded: $0) },
      encode: { UInt64($0) })
  }

  package static func uint64(
    _ number: UInt32, _ name: String, _ property: Property<UInt64>
  ) -> Self {
    varint(number, name, .uint64, property, decode: { $0 }, encode: { $0 })
  }

  package static func sint64(
    _ number: UInt32, _ name: String, _ property: Property<Int64>
  ) -> Self {
    varint(
      number, name, .sint64, property, decode: { Varint.unZigZag($0) },
      encode: { Varint.zigZag($0) })
  }

  package static func role(
    _ number: UInt32, _ name: String, _ property: Property<ServerRole>
  ) -> Self {
    varint(
      number, name, .enum, of: "log.v1.ServerRole", property,
      decode: { ServerRole(rawValue: Int32(truncatingIfNeeded: $0)) },
      encode: { UInt64(truncatingIfNeeded: $0.rawValue) })
  }

  package static func toggle(
    _ number: UInt32, _ name: String, _ property: Property<Toggle>
  ) -> Self {
    varint(
      number, name, .enum, of: "log.v1.Toggle", property,
      decode: { Toggle(rawValue: Int32(truncatingIfNeeded: $0)) },
      encode: { UInt64(truncatingIfNeeded: $0.rawValue) })
  }

  private static func varint<Value: Sendable>(
    _ number: UInt32, _ name: String, _ kind: FieldDescription.Kind, of typeName: String = "",
    _ property: Property<Value>, decode: @escaping @Sendable (UInt64) -> Value,
    encode: @escaping @Sendable (Value) -> UInt64
  ) -> Self {
    Self(
      description: FieldDescription(number, name, kind, of: typeName), tag: .varint(number),
      read: { (message, reader) throws(ProtobufError) in
        message[keyPath: property] = decode(try reader.varint())
      },
      write: { [stored = StoredProperty(property)] in
        $1.varint(number, encode(stored.value(in: $0)))
      })
  }

  package static func packed<Value: FixedWidthInteger & UnsignedInteger & Sendable>(
    _ number: UInt32, _ name: String, _ property: Property<[Value]>
  ) -> Self {
    let kind: FieldDescription.Kind = Value.bitWidth == 32 ? .uint32 : .uint64
    return Self(
      description: FieldDescription(number, name, kind, repeated: true), tag: .length(number),
      read: { (message, reader) throws(ProtobufError) in
        try reader.varints(.length(number), appendingTo: &message[keyPath: property])
      },
      write: { message, writer in
        writer.packed(number, message[keyPath: property]) { $0.rawVarint(UInt64($1)) }
      },
      readUnpacked: { (message, reader) throws(ProtobufError) in
        try reader.varints(.varint(number), appendingTo: &message[keyPath: property])
      })
  }

  package static func fixed64(
    _ number: UInt32, _ name: String, _ property: Property<UInt64>
  ) -> Self {
    Self(
      description: FieldDescription(number, name, .fixed64), tag: .fixed64(number),
      read: { (message, reader) throws(ProtobufError) in
        message[keyPath: property] = try reader.fixed64()
      },
      write: { [stored = StoredProperty(property)] in $1.fixed64(number, stored.value(in: $0)) })
  }

  package static func string(
    _ number: UInt32, _ name: String, _ property: Property<String>
  ) -> Self {
    Self(
      description: FieldDescription(number, name, .string), tag: .length(number),
      read: { (message, reader) throws(ProtobufError) in
        message[keyPath: property] = try reader.string(field: number)
      },
      write: { [stored = StoredProperty(property)] in $1.string(number, stored.value(in: $0)) })
  }

  package static func bytes(_ number: UInt32, _ name: String, _ property: Property<[UInt8]>) -> Self
  {
    Self(
      description: FieldDescription(number, name, .bytes), tag: .length(number),
      read: { (message, reader) throws(ProtobufError) in
        message[keyPath: property] = try reader.byteArray()
      },
      write: { $1.bytes(number, $0[keyPath: property]) })
  }

  package static func strings(
    _ number: UInt32, _ name: String, _ property: Property<[String]>
  ) -> Self {
    Self(
      description: FieldDescription(number, name, .string, repeated: true), tag: .length(number),
      read: { (message, reader) throws(ProtobufError) in
        message[keyPath: property].append(try reader.string(field: number))
      },
      write: { message, writer in
        for text in message[keyPath: property] { writer.string(number, text, always: true) }
      })
  }

  /// - Parameter entry: full name of the message that stands for an entry of the map.
  package static func map(
    _ number: UInt32, _ name: String, of entry: String, _ property: Property<StringMap>
  ) -> Self {
    Self(
      description: FieldDescription(number, name, .message, of: entry, repeated: true),
      tag: .length(number),
      read: { (message, reader) throws(ProtobufError) in
        try reader.entry(into: &message[keyPath: property], field: number)
      },
      write: { $1.map(number, $0[keyPath: property]) })
  }

  package static func numbers(
    _ number: UInt32, _ name: String, of entry: String, _ property: Property<NumberMap>
  ) -> Self {
    Self(
      description: FieldDescription(number, name, .message, of: entry, repeated: true),
      tag: .length(number),
      read: { (message, reader) throws(ProtobufError) in
        try reader.entry(into: &message[keyPath: property], field: number)
      },
      write: { $1.map(number, $0[keyPath: property]) })
  }

  package static func message<Value: ProtobufMessage>(
    _ number: UInt32, _ name: String, _ property: Property<Value?>
  ) -> Self {
    Self(
      description: FieldDescription(number, name, .message, of: Value.descriptorName),
      tag: .length(number),
      read: { (message, reader) throws(ProtobufError) in
        try reader.message(into: &message[keyPath: property])
      },
      write: { $1.message(number, $0[keyPath: property]) })
  }

  package static func messages<Value: ProtobufMessage>(
    _ number: UInt32, _ name: String, _ property: Property<[Value]>
  ) -> Self {
    Self(
      description: FieldDescription(
        number, name, .message, of: Value.descriptorName, repeated: true),
      tag: .length(number),
      read: { (message, reader) throws(ProtobufError) in
        try reader.message(appendingTo: &message[keyPath: property])
      },
      write: { $1.messages(number, $0[keyPath: property]) })
  }
}
