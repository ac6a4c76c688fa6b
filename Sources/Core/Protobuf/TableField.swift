/// A field of a `TableDrivenMessage`. Its property must be a stored one.
@usableFromInline package struct TableField<Message: Sendable>: Sendable {
  @usableFromInline package typealias Property<Value> = any WritableKeyPath<Message, Value>
    & Sendable

  let description: FieldDescription
  let codec: FieldCodec
  private let tag: WireTag
  /// Differs from `tag` for repeated numbers, which a sender need not pack.
  private let packedTag: WireTag

  /// Invariant: `storage` fits the property's type. The functions below see to that.
  private init(
    _ description: FieldDescription, _ storage: FieldCodec.Storage,
    _ property: PartialKeyPath<Message>,
    nested: (read: FieldCodec.Read, write: FieldCodec.Write)? = nil
  ) {
    guard let offset = MemoryLayout<Message>.offset(of: property) else {
      preconditionFailure("the property for \(description.name) of \(Message.self) is not stored")
    }
    let number = description.number
    self.description = description
    codec = FieldCodec(number: number, storage: storage, offset: offset, nested: nested)
    tag =
      switch description.kind {
      case .string, .bytes, .message: .length(number)
      case .fixed64: .fixed64(number)
      default: .varint(number)
      }
    packedTag = description.isRepeated ? .length(number) : tag
  }

  @usableFromInline
  init(
    _ number: UInt32, _ name: String, of type: any ProtobufMessage.Type, repeated: Bool,
    _ property: PartialKeyPath<Message>, read: @escaping FieldCodec.Read,
    write: @escaping FieldCodec.Write
  ) {
    self.init(
      FieldDescription(number, name, .message, of: type.descriptorName, repeated: repeated),
      .nested, property, nested: (read, write))
  }

  @inline(__always)
  func accepts(_ tag: WireTag) -> Bool { tag == self.tag || tag == packedTag }
}

extension TableField {
  package static func bool(_ number: UInt32, _ name: String, _ property: Property<Bool>) -> Self {
    Self(FieldDescription(number, name, .bool), .bool, property)
  }

  package static func uint32(_ number: UInt32, _ name: String, _ property: Property<UInt32>) -> Self
  {
    Self(FieldDescription(number, name, .uint32), .uint32, property)
  }

  package static func uint64(_ number: UInt32, _ name: String, _ property: Property<UInt64>) -> Self
  {
    Self(FieldDescription(number, name, .uint64), .uint64, property)
  }

  /// A `uint64` with presence, which is written even if it is 0.
  package static func optional(_ number: UInt32, _ name: String, _ property: Property<UInt64?>)
    -> Self
  {
    Self(FieldDescription(number, name, .uint64), .optionalUInt64, property)
  }

  package static func int32(_ number: UInt32, _ name: String, _ property: Property<Int32>) -> Self {
    Self(FieldDescription(number, name, .int32), .int32, property)
  }

  package static func int64(_ number: UInt32, _ name: String, _ property: Property<Int64>) -> Self {
    Self(FieldDescription(number, name, .int64), .int64, property)
  }

  package static func sint64(_ number: UInt32, _ name: String, _ property: Property<Int64>) -> Self
  {
    Self(FieldDescription(number, name, .sint64), .sint64, property)
  }

  package static func fixed64(_ number: UInt32, _ name: String, _ property: Property<UInt64>)
    -> Self
  {
    Self(FieldDescription(number, name, .fixed64), .fixed64, property)
  }

  /// An enum, by its raw value: later versions may send values that this one does not list.
  package static func enumeration(
    _ number: UInt32, _ name: String, of typeName: String,
    _ property: WritableKeyPath<Message, Int32>
  ) -> Self {
    Self(FieldDescription(number, name, .enum, of: typeName), .int32, property)
  }

  package static func packed(_ number: UInt32, _ name: String, _ property: Property<[UInt32]>)
    -> Self
  {
    Self(FieldDescription(number, name, .uint32, repeated: true), .packed32, property)
  }

  package static func packed(_ number: UInt32, _ name: String, _ property: Property<[UInt64]>)
    -> Self
  {
    Self(FieldDescription(number, name, .uint64, repeated: true), .packed64, property)
  }

  package static func string(_ number: UInt32, _ name: String, _ property: Property<String>) -> Self
  {
    Self(FieldDescription(number, name, .string), .string, property)
  }

  package static func strings(_ number: UInt32, _ name: String, _ property: Property<[String]>)
    -> Self
  {
    Self(FieldDescription(number, name, .string, repeated: true), .strings, property)
  }

  package static func bytes(_ number: UInt32, _ name: String, _ property: Property<[UInt8]>) -> Self
  {
    Self(FieldDescription(number, name, .bytes), .bytes, property)
  }

  /// - Parameter entry: full name of the message that stands for an entry of the map.
  package static func map(
    _ number: UInt32, _ name: String, of entry: String, _ property: Property<StringMap>
  ) -> Self {
    Self(FieldDescription(number, name, .message, of: entry, repeated: true), .stringMap, property)
  }

  package static func numbers(
    _ number: UInt32, _ name: String, of entry: String, _ property: Property<NumberMap>
  ) -> Self {
    Self(FieldDescription(number, name, .message, of: entry, repeated: true), .numberMap, property)
  }

  @inlinable
  package static func message<Value: ProtobufMessage>(
    _ number: UInt32, _ name: String, _ property: Property<Value?>
  ) -> Self {
    Self(
      number, name, of: Value.self, repeated: false, property,
      read: { (value, reader) throws(ProtobufError) in try reader.message(into: &value[Value?.self])
      },
      write: { $1.message(number, $0[Value?.self]) })
  }

  @inlinable
  package static func messages<Value: ProtobufMessage>(
    _ number: UInt32, _ name: String, _ property: Property<[Value]>
  ) -> Self {
    Self(
      number, name, of: Value.self, repeated: true, property,
      read: { (values, reader) throws(ProtobufError) in
        try reader.message(appendingTo: &values[[Value].self])
      },
      write: { $1.messages(number, $0[[Value].self]) })
  }
}
