extension ProtobufSchema {
  /// Reads one package of a FileDescriptorSet. Refuses what the mapping lacks: floating-point numbers, maps whose keys are
  /// not strings, and types of other packages, such as the well-known ones.
  package init(descriptors: [UInt8], package name: String) throws(MappingError) {
    self = try descriptors.span.bytes.withUnsafeBytes { bytes throws(MappingError) in
      var reader = DescriptorReader()
      return try reader.schema(of: name, in: WireFields([bytes]))
    }
  }
}

/// Makes a schema from descriptors. The numbers are those of google/protobuf/descriptor.proto, where field 1 is the name.
private struct DescriptorReader {
  private typealias Declaration = (name: String, descriptor: WireFields)

  private var messages: [Declaration] = []
  private var mapEntries: [String: WireFields] = [:]
  private var enumerations: [ProtobufSchema.Enumeration] = []

  mutating func schema(of scope: String, in set: WireFields) throws(MappingError) -> ProtobufSchema
  {
    var services: [WireFields] = []
    for file in try set.messages(1) where file.text(2) == scope {
      try declare(file.messages(4), enums: file.messages(5), in: scope)
      services += try file.messages(6)
    }
    var methods: [ProtobufSchema.Method] = []
    for service in services {
      for method in try service.messages(2) {
        methods.append(
          try ProtobufSchema.Method(
            path: "/\(scope).\(service.text(1))/\(method.text(1))",
            request: message(method.text(2)), response: message(method.text(3)),
            isUnary: method.number(5) != 1 && method.number(6) != 1))
      }
    }
    var resolved: [ProtobufSchema.Message] = []
    for (name, descriptor) in messages {
      do throws(MappingError) {
        resolved.append(.init(name: name, fields: try descriptor.messages(2).map(field)))
      } catch {
        throw error.inside(name)
      }
    }
    return ProtobufSchema(messages: resolved, enumerations: enumerations, methods: methods)
  }

  private mutating func declare(_ types: [WireFields], enums: [WireFields], in scope: String)
    throws(MappingError)
  {
    for type in enums {
      let values: [(name: String, number: Int32)] = try type.messages(2).map {
        ($0.text(1), Int32(truncatingIfNeeded: $0.number(2) ?? 0))
      }
      enumerations.append(.init(name: "\(scope).\(type.text(1))", values: values))
    }
    for type in types {
      let name: String = "\(scope).\(type.text(1))"
      let isMapEntry: Bool = try WireFields(type.contents(7)).number(7) == 1
      if isMapEntry { mapEntries["." + name] = type } else { messages.append((name, type)) }
      try declare(type.messages(3), enums: type.messages(4), in: name)
    }
  }

  private func field(_ descriptor: WireFields) throws(MappingError) -> ProtobufSchema.Field {
    var shape: ProtobufSchema.Shape = descriptor.number(4) == 3 ? .repeated : .single
    var value: WireFields = descriptor
    if let entry = try mapEntries[descriptor.text(6)]?.messages(2) {
      guard entry.count == 2, case .string = try kind(of: entry[0]) else {
        throw MappingError("has a map whose keys are not strings")
      }
      (shape, value) = (.map, entry[1])
    }
    return try ProtobufSchema.Field(
      jsonName: descriptor.text(10), kind: kind(of: value), shape: shape,
      name: descriptor.text(1),
      number: UInt32(truncatingIfNeeded: descriptor.number(3) ?? 0), oneof: descriptor.number(9))
  }

  private func kind(of field: WireFields) throws(MappingError) -> ProtobufSchema.Kind {
    switch field.number(5) {
    case 3: return .integer(IntegerKind(bits: 64, isSigned: true, encoding: .varint))
    case 4: return .integer(IntegerKind(bits: 64, isSigned: false, encoding: .varint))
    case 5: return .integer(IntegerKind(bits: 32, isSigned: true, encoding: .varint))
    case 6: return .integer(IntegerKind(bits: 64, isSigned: false, encoding: .fixed))
    case 7: return .integer(IntegerKind(bits: 32, isSigned: false, encoding: .fixed))
    case 8: return .bool
    case 9: return .string
    case 11: return .message(try message(field.text(6)))
    case 12: return .bytes
    case 13: return .integer(IntegerKind(bits: 32, isSigned: false, encoding: .varint))
    case 14: return .enumeration(try position(of: field.text(6), in: enumerations.map(\.name)))
    case 15: return .integer(IntegerKind(bits: 32, isSigned: true, encoding: .fixed))
    case 16: return .integer(IntegerKind(bits: 64, isSigned: true, encoding: .fixed))
    case 17: return .integer(IntegerKind(bits: 32, isSigned: true, encoding: .zigZag))
    case 18: return .integer(IntegerKind(bits: 64, isSigned: true, encoding: .zigZag))
    default: throw MappingError("has a type without a JSON mapping").inside(field.text(1))
    }
  }

  private func message(_ reference: String) throws(MappingError) -> Int {
    try position(of: reference, in: messages.map { $0.name })
  }

  /// - Parameter reference: a full name after a dot.
  private func position(of reference: String, in names: [String]) throws(MappingError) -> Int {
    guard let found = names.firstIndex(of: String(reference.dropFirst())) else {
      throw MappingError("uses \(reference), which is not in its package")
    }
    return found
  }
}
