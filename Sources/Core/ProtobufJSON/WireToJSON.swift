import JSON

extension ProtobufSchema {
  /// A serialized message in protobuf's JSON mapping. Leaves out unknown fields, and those with their default value.
  /// - Parameter type: a position in `messages`.
  package func json(_ type: Int, fromSerialized message: [UInt8]) throws(MappingError) -> [UInt8] {
    try message.span.bytes.withUnsafeBytes { bytes throws(MappingError) in
      var printer = WireToJSON(schema: self, output: OutputBuffer(capacity: 2 * bytes.count))
      try printer.message(type, [bytes])
      return printer.output.withUnsafeBytes { Array($0) }
    }
  }
}

/// Prints fields as JSON.
private struct WireToJSON: ~Copyable {
  /// A value of any kind; by default, that of a missing field.
  private struct Value {
    var number: UInt64 = 0
    /// Of a string the last one counts, and those of a message are merged.
    var contents: [UnsafeRawBufferPointer] = []
  }

  let schema: ProtobufSchema
  var output: OutputBuffer
  var depth: Int = 0

  mutating func message(_ type: Int, _ parts: [UnsafeRawBufferPointer]) throws(MappingError) {
    guard depth <= ProtobufSchema.maxDepth else {
      throw MappingError("is nested more than \(ProtobufSchema.maxDepth) deep")
    }
    let found = try WireFields(parts)
    let fields: [ProtobufSchema.Field] = schema.messages[type].fields
    depth += 1
    output.append("{")
    let start: Int = output.count
    for field in fields where Self.isSet(field, among: fields, in: found) {
      let values: [Value] = try Self.values(of: field, in: found)
      if values.isEmpty { continue }
      output.append(output.count == start ? "\"" : ",\"")
      output.append(field.jsonName)
      output.append("\":")
      switch field.shape {
      case .single: try write(field.kind, values[0])
      case .repeated: try array(of: field.kind, values)
      case .map: try map(of: field.kind, values)
      }
    }
    output.append("}")
    depth -= 1
  }

  /// Of a oneof's members, the last in the message counts.
  private static func isSet(
    _ field: ProtobufSchema.Field, among fields: [ProtobufSchema.Field], in found: WireFields
  ) -> Bool {
    guard let oneof = field.oneof else { return found.all.contains { $0.number == field.number } }
    let members: [UInt32] = fields.filter { $0.oneof == oneof }.map(\.number)
    return found.all.last { members.contains($0.number) }?.number == field.number
  }

  /// Empty if the field is left out.
  private static func values(of field: ProtobufSchema.Field, in found: WireFields)
    throws(MappingError) -> [Value]
  {
    switch (field.shape, field.kind) {
    case (.single, .message): return [Value(contents: found.contents(field.number))]
    case (.single, _):
      let value = Value(
        number: found.number(field.number) ?? 0, contents: found.contents(field.number))
      return field.oneof != nil || value.number != 0 || value.contents.last?.isEmpty == false
        ? [value] : []
    case (.repeated, .integer(let kind)):
      return try found.numbers(field.number, of: kind).map { Value(number: $0) }
    case (.repeated, .bool), (.repeated, .enumeration):
      return try found.numbers(field.number, of: .ofEnums).map { Value(number: $0) }
    case (.repeated, _), (.map, _):
      return found.contents(field.number).map { Value(contents: [$0]) }
    }
  }

  private mutating func array(of kind: ProtobufSchema.Kind, _ values: [Value]) throws(MappingError)
  {
    for (position, value) in values.enumerated() {
      output.append(position == 0 ? "[" : ",")
      try write(kind, value)
    }
    output.append("]")
  }

  private mutating func map(of kind: ProtobufSchema.Kind, _ entries: [Value]) throws(MappingError) {
    var latest: [[UInt8]: Value] = [:]
    for entry in entries {
      let pair = try WireFields(entry.contents)
      latest[Array(pair.text(1).utf8)] = Value(
        number: pair.number(2) ?? 0, contents: pair.contents(2))
    }
    for (position, entry) in latest.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) })
      .enumerated()
    {
      output.append(position == 0 ? "{" : ",")
      entry.key.withUnsafeBytes { output.appendQuoted($0) }
      output.append(":")
      try write(kind, entry.value)
    }
    output.append("}")
  }

  private mutating func write(_ kind: ProtobufSchema.Kind, _ value: Value) throws(MappingError) {
    let content: UnsafeRawBufferPointer = value.contents.last ?? .init(start: nil, count: 0)
    switch kind {
    case .bool: output.append(value.number == 0 ? "false" : "true")
    case .string: output.appendQuoted(content)
    case .bytes:
      output.append("\"")
      output.appendBase64(content)
      output.append("\"")
    case .integer(let integer):
      let digits = String(integer.value(of: value.number))
      // JavaScript would round a number above 2^53.
      output.append(integer.bits == 64 ? "\"\(digits)\"" : digits)
    case .enumeration(let type):
      let number = Int32(truncatingIfNeeded: value.number)
      let name: String? = schema.enumerations[type].values.first { $0.number == number }?.name
      output.append(name.map(JSONText.quoted) ?? String(number))
    case .message(let type): try message(type, value.contents)
    }
  }
}
