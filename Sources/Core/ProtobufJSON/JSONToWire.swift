import JSON
import Protobuf
import TextFormats

extension ProtobufSchema {
  /// Serializes a message that is given in protobuf's JSON mapping. Unknown and repeated names are errors.
  /// - Parameter type: a position in `messages`.
  package func serialized(_ type: Int, fromJSON text: UnsafeRawBufferPointer) throws(MappingError)
    -> [UInt8]
  {
    var writer = WireWriter()
    try JSONToWire(schema: self, depth: 0).message(messages[type], text, to: &writer)
    return writer.bytes()
  }
}

/// Converts the text of JSON values to fields. It builds no tree, which would take many times the text's memory.
private struct JSONToWire {
  typealias Text = UnsafeRawBufferPointer

  /// For one array or map.
  private static let maxElements: Int = 100_000
  /// How much of a client's name an error repeats.
  private static let maxShownScalars: Int = 64

  let schema: ProtobufSchema
  let depth: Int

  func message(_ type: ProtobufSchema.Message, _ text: Text, to writer: inout WireWriter)
    throws(MappingError)
  {
    guard depth <= ProtobufSchema.maxDepth else {
      throw MappingError("is nested more than \(ProtobufSchema.maxDepth) deep")
    }
    var seen: [UInt32] = []
    var chosen: [UInt64: String] = [:]
    // One more member than fields is unknown or repeated.
    for (name, value) in try members(text, limit: type.fields.count) {
      guard
        let field = type.fields.first(where: {
          $0.jsonName.isExactly(name) || $0.name.isExactly(name)
        })
      else {
        let known: String = type.fields.map(\.jsonName).joined(separator: ", ")
        throw MappingError(
          "has the unknown name \(shown(name)); it can have \(known.isEmpty ? "none" : known)")
      }
      guard !seen.contains(field.number) else { throw MappingError("has \(field.jsonName) twice") }
      seen.append(field.number)
      if value.elementsEqual("null".utf8) { continue }
      if let oneof = field.oneof, let other = chosen.updateValue(name, forKey: oneof) {
        throw MappingError("can have \(other) or \(name), not both")
      }
      do throws(MappingError) {
        switch field.shape {
        case .single:
          try write(field.kind, value, as: field.number, always: field.oneof != nil, to: &writer)
        case .repeated: try array(field, value, to: &writer)
        case .map: try map(field, value, to: &writer)
        }
      } catch {
        throw error.inside(name)
      }
    }
  }

  private func array(_ field: ProtobufSchema.Field, _ text: Text, to writer: inout WireWriter)
    throws(MappingError)
  {
    guard text.first == UInt8(ascii: "["),
      let elements = try? JSONSyntax.elements(of: text, limit: Self.maxElements)
    else { throw MappingError("must be an array") }
    try check(count: elements.count)
    for (position, range) in elements.enumerated() {
      do {
        try write(field.kind, Text(rebasing: text[range]), as: field.number, to: &writer)
      } catch {
        throw error.inside("[\(position)]")
      }
    }
  }

  private func map(_ field: ProtobufSchema.Field, _ text: Text, to writer: inout WireWriter)
    throws(MappingError)
  {
    guard text.first == UInt8(ascii: "{") else { throw MappingError("must be an object") }
    let entries: [(name: String, value: Text)] = try members(text, limit: Self.maxElements)
    try check(count: entries.count)
    var seen: Set<[UInt8]> = []
    for (key, value) in entries {
      guard seen.insert(Array(key.utf8)).inserted else {
        throw MappingError("has \(shown(key)) twice")
      }
      do {
        try writer.nested(field.number) { entry throws(MappingError) in
          entry.string(1, key)
          try write(field.kind, value, as: 2, to: &entry)
        }
      } catch {
        throw error.inside("[\(shown(key))]")
      }
    }
  }

  private func write(
    _ kind: ProtobufSchema.Kind, _ text: Text, as field: UInt32, always: Bool = true,
    to writer: inout WireWriter
  ) throws(MappingError) {
    switch kind {
    case .bool:
      let isTrue: Bool = text.elementsEqual("true".utf8)
      guard isTrue || text.elementsEqual("false".utf8) else {
        throw MappingError("must be true or false")
      }
      writer.bool(field, isTrue, always: always)
    case .string: writer.string(field, try string(text), always: always)
    case .bytes: writer.bytes(field, try bytes(text), always: always)
    case .integer(let integer):
      guard let value = integer.parse(try isString(text) ? Array(string(text).utf8) : Array(text))
      else {
        throw MappingError(
          "must be a whole number from \(integer.range.lowerBound) to \(integer.range.upperBound)")
      }
      integer.write(value, field: field, always: always, to: &writer)
    case .enumeration(let type):
      writer.signed(field, try value(of: schema.enumerations[type], text), always: always)
    case .message(let type):
      try writer.nested(field) { inner throws(MappingError) in
        try JSONToWire(schema: schema, depth: depth + 1).message(
          schema.messages[type], text, to: &inner)
      }
    }
  }

  private func value(of type: ProtobufSchema.Enumeration, _ text: Text) throws(MappingError)
    -> Int32
  {
    if isString(text) {
      let name: String = try string(text)
      if let known = type.values.first(where: { $0.name.isExactly(name) }) { return known.number }
    } else if let number = IntegerKind.ofEnums.parse(Array(text)) {
      return Int32(number)
    }
    throw MappingError("must be one of \(type.values.map(\.name).joined(separator: ", "))")
  }

  /// Takes both alphabets of RFC 4648.
  private func bytes(_ text: Text) throws(MappingError) -> [UInt8] {
    guard isString(text), let bytes = Base64.decode(try string(text), alphabet: .either) else {
      throw MappingError("must be a string in base64")
    }
    return bytes
  }

  private func isString(_ text: Text) -> Bool { text.first == UInt8(ascii: "\"") }

  private func string(_ text: Text) throws(MappingError) -> String {
    guard isString(text) else { throw MappingError("must be a string") }
    guard case .string(let content)? = try? JSONValue(parsing: text) else {
      throw MappingError("has text that is not valid Unicode")
    }
    return content
  }

  /// Checks the syntax of what it returns: `limit` + 1 members at most.
  private func members(_ text: Text, limit: Int) throws(MappingError) -> [(
    name: String, value: Text
  )] {
    let found: [(name: Range<Int>, value: Range<Int>)]
    do { found = try JSONSyntax.members(of: text, limit: limit) } catch {
      throw MappingError(
        depth > 0
          ? "must be an object" : "is not a JSON object: byte \(error.position): \(error.reason)")
    }
    return try found.map { member throws(MappingError) in
      (try string(Text(rebasing: text[member.name])), Text(rebasing: text[member.value]))
    }
  }

  private func check(count: Int) throws(MappingError) {
    if count > Self.maxElements { throw MappingError("has more than \(Self.maxElements) elements") }
  }

  private func shown(_ name: String) -> String {
    JSONText.quoted(String(name.unicodeScalars.prefix(Self.maxShownScalars)))
  }
}
