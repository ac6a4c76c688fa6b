import GRPCWire
import Protobuf
import Serving

/// An index of a FileDescriptorSet: files by name, and symbols by full name (google/protobuf/descriptor.proto).
struct DescriptorCatalogue: Sendable {
  private struct File: Equatable, Sendable {
    var name = ""
    var package = ""
    var imports: [String] = []
    var bytes: [UInt8] = []
  }

  private var files = WireMap<File>()
  /// Name of the file that declares each service, method, message, field, enum and enum value, by full name.
  private var symbols = StringMap()
  private(set) var services: [String] = []

  init(reading descriptors: [UInt8]) throws(ProtobufError) {
    try Self.fields(descriptors) { (number, content) throws(ProtobufError) in
      if number == 1 { try add([UInt8](content)) }
    }
    services.sort()
  }

  // MARK: - Answers

  /// Returns a serialized ServerReflectionResponse.
  func answer(_ request: ReflectionRequest, original: [UInt8]) -> [UInt8] {
    var response = WireWriter()
    response.bytes(2, original)
    switch request {
    case .fileByName(let name):
      add(files[name] == nil ? nil : name, or: "unknown file \"\(name)\"", to: &response)
    case .fileContainingSymbol(let name):
      add(symbols[name], or: "unknown symbol \"\(name)\"", to: &response)
    case .fileContainingExtension(let type, let number):
      addError(.notFound, "\(type) has no extension \(number)", to: &response)
    case .allExtensionNumbers(let type) where symbols[type] == nil:
      addError(.notFound, "unknown type \"\(type)\"", to: &response)
    case .allExtensionNumbers(let type):
      response.nested(5) { $0.string(1, type) }
    case .listServices:
      response.nested(6) { list in
        for service in services { list.nested(1) { $0.string(1, service) } }
      }
    case .nothing:
      addError(.invalidArgument, "the request contains no query", to: &response)
    }
    return response.bytes()
  }

  private func add(_ file: String?, or problem: String, to response: inout WireWriter) {
    guard let file else { return addError(.notFound, problem, to: &response) }
    var added: Set<String> = []
    response.nested(4) { addWithImports(file, &added, to: &$0) }
  }

  private func addWithImports(
    _ name: String, _ added: inout Set<String>, to answer: inout WireWriter
  ) {
    guard let file = files[name], added.insert(name).inserted else { return }
    answer.bytes(1, file.bytes, always: true)
    for next in file.imports { addWithImports(next, &added, to: &answer) }
  }

  private func addError(_ code: StatusCode, _ message: String, to response: inout WireWriter) {
    response.nested(7) { error in
      error.varint(1, code.rawValue)
      error.string(2, message)
    }
  }

  // MARK: - Reading descriptors

  private mutating func add(_ bytes: [UInt8]) throws(ProtobufError) {
    var file = File(bytes: bytes)
    try Self.fields(bytes) { (number, content) throws(ProtobufError) in
      switch number {
      case 1: file.name = try Self.text(content)
      case 2: file.package = try Self.text(content)
      case 3: file.imports.append(try Self.text(content))
      default: break
      }
    }
    files[file.name] = file
    try Self.fields(bytes) { (number, content) throws(ProtobufError) in
      switch number {
      case 4: try declare(.message, content, in: file.package, file.name)
      case 5: try declare(.enumeration, content, in: file.package, file.name)
      case 6: try declare(.service, content, in: file.package, file.name)
      default: break
      }
    }
  }

  /// A kind of declaration. Members are fields, oneofs, enum values and methods.
  private enum Kind { case message, enumeration, service, member }

  /// Adds a declaration and its content to `symbols`. In every kind of descriptor, field 1 is the name.
  private mutating func declare(
    _ kind: Kind, _ descriptor: UnsafeRawBufferPointer, in scope: String, _ file: String
  ) throws(ProtobufError) {
    let bytes = [UInt8](descriptor)
    var name = ""
    try Self.fields(bytes) { (number, content) throws(ProtobufError) in
      if number == 1 { name = try Self.text(content) }
    }
    let full = scope.isEmpty ? name : "\(scope).\(name)"
    symbols[full] = file
    if kind == .service { services.append(full) }
    try Self.fields(bytes) { (number, content) throws(ProtobufError) in
      switch (kind, number) {
      case (.message, 2), (.message, 8), (.service, 2):
        try declare(.member, content, in: full, file)
      case (.message, 3): try declare(.message, content, in: full, file)
      case (.message, 4): try declare(.enumeration, content, in: full, file)
      // As in C++, the full name of an enum value does not contain the name of its enum.
      case (.enumeration, 2): try declare(.member, content, in: scope, file)
      default: break
      }
    }
  }

  private static func text(_ bytes: UnsafeRawBufferPointer) throws(ProtobufError) -> String {
    guard let text = String(validating: bytes, as: UTF8.self) else {
      throw .invalidUTF8(field: 1)
    }
    return text
  }

  /// Calls `body` for each length-delimited field, in order.
  private static func fields(
    _ bytes: [UInt8],
    _ body: (UInt32, UnsafeRawBufferPointer) throws(ProtobufError) -> Void
  ) throws(ProtobufError) {
    try bytes.span.bytes.withUnsafeBytes { (buffer) throws(ProtobufError) in
      var reader = WireReader(buffer)
      while let tag = try reader.next() {
        guard case .length(let number) = tag else {
          try reader.skip(tag)
          continue
        }
        try body(number, try reader.content())
      }
    }
  }
}
