internal import DistlogClient
internal import JSON

/// Reads a line of the HTTP port's `?view=ndjson`, in which the key, the value and each header name their encoding.
struct RecordsViewJSON {
  private typealias Unreadable = RecordJSON.Unreadable

  /// More than any valid object or list of headers has.
  private static let maxParts: Int = 10_000

  /// The values as they are written: the encoding `json` stores exactly these bytes.
  private var members: [(name: String, text: UnsafeRawBufferPointer)] = []

  /// Whether a value without an encoding is text if it is a string, and otherwise JSON, as in a request to the HTTP port.
  private let impliesEncoding: Bool

  /// Nil unless the text is an object, with the member "encoding" unless that is implied.
  init?(_ text: UnsafeRawBufferPointer, impliesEncoding: Bool = false) {
    self.impliesEncoding = impliesEncoding
    guard let found = try? JSONSyntax.members(of: text, limit: Self.maxParts) else { return nil }
    for member in found {
      guard case .string(let name)? = try? JSONValue(parsing: .init(rebasing: text[member.name]))
      else { return nil }
      members.append((name, UnsafeRawBufferPointer(rebasing: text[member.value])))
    }
    guard impliesEncoding || self.text("encoding") != nil else { return nil }
  }

  private init(value: UnsafeRawBufferPointer) {
    members = [("value", value)]
    impliesEncoding = true
  }

  var names: [String] { members.map(\.name) }

  /// Whether the object has something that only the HTTP port's form of a record can have.
  var isOfHTTP: Bool {
    let (quote, brace): (UInt8, UInt8) = (UInt8(ascii: "\""), UInt8(ascii: "{"))
    return text("encoding") != nil || text("time") != nil || text("headers")?.first == brace
      || text("key").map { $0.first != quote } == true
      || text("value").map { $0.first != quote && !$0.elementsEqual("null".utf8) } == true
  }

  func record(allowing others: [String] = []) throws(RecordJSON.Unreadable) -> Record {
    try check(
      [
        "key", "headers", "time", "offset", "log", "partition", "position", "hasEmptyKey",
        "hasNullValue",
      ] + JobJSON.names + others,
      in: impliesEncoding ? "a record" : "a record with \"encoding\"")
    var record: Record = Record(value: try content())
    record.timestamp = try RecordJSON.time(value("time"))
    record.hasEmptyKey = try RecordJSON.flag(value("hasEmptyKey"), "hasEmptyKey")
    record.hasNullValue = try RecordJSON.flag(value("hasNullValue"), "hasNullValue")
    if let key = text("key") { record.key = try part(key, "the key", with: []).content() }
    record.headers = try headers()
    return record
  }

  /// Those of an array; none if the member is missing.
  func elements(of name: String) throws(RecordJSON.Unreadable) -> [UnsafeRawBufferPointer] {
    guard let list = text(name) else { return [] }
    guard list.first == UInt8(ascii: "["),
      let elements = try? JSONSyntax.elements(of: list, limit: Self.maxParts),
      elements.count <= Self.maxParts
    else {
      throw Unreadable(reason: "\"\(name)\" is not an array of at most \(Self.maxParts) \(name)")
    }
    return elements.map { .init(rebasing: list[$0]) }
  }

  private func headers() throws(Unreadable) -> [Record.Header] {
    if impliesEncoding, let object = text("headers").flatMap({ Self($0, impliesEncoding: true) }) {
      return try object.members.map { name, text throws(Unreadable) in
        let isNull: Bool = text.elementsEqual("null".utf8)
        return .init(
          name: name, value: isNull ? [] : try part(text, "a header", with: []).content())
      }
    }
    return try elements(of: "headers").map { text throws(Unreadable) in
      let object: Self = try part(text, "a header", with: ["name", "hasNullValue"])
      guard case .string(let name)? = try object.value("name") else {
        throw Unreadable(reason: "a header has no \"name\"")
      }
      var header: Record.Header = Record.Header(name: name, value: try object.content())
      header.hasNullValue = try RecordJSON.flag(object.value("hasNullValue"), "hasNullValue")
      return header
    }
  }

  private func part(_ text: UnsafeRawBufferPointer, _ what: String, with names: [String])
    throws(Unreadable) -> Self
  {
    guard let object = Self(text, impliesEncoding: impliesEncoding) else {
      if impliesEncoding { return Self(value: text) }
      throw Unreadable(
        reason: "\(what) has no \"encoding\", although its record has one",
        hint: "write it as in {\"encoding\":\"text\",\"value\":\"a\"}")
    }
    try object.check(names, in: what)
    return object
  }

  private func check(_ names: [String], in what: String) throws(Unreadable) {
    try RecordJSON.check(self.names, ["value", "encoding"] + names, in: what)
  }

  func text(_ name: String) -> UnsafeRawBufferPointer? {
    members.first { $0.name == name && (name == "value" || !$0.text.elementsEqual("null".utf8)) }?
      .text
  }

  func value(_ name: String) throws(RecordJSON.Unreadable) -> JSONValue? {
    guard let text = text(name) else { return nil }
    do { return try JSONValue(parsing: text) } catch {
      throw Unreadable(reason: "\"\(name)\": \(error.reason)")
    }
  }

  private func content() throws(Unreadable) -> [UInt8] {
    let isNull: Bool = text("value")?.elementsEqual("null".utf8) ?? true
    if impliesEncoding, isNull, try value("hasNullValue") == .bool(true) { return [] }
    guard let written = text("value") else { throw Unreadable(reason: "\"value\" is missing") }
    switch try value("encoding") ?? .string(written.first == UInt8(ascii: "\"") ? "text" : "json") {
    case .string("json"): return Array(written)
    case .string("base64"): return try RecordJSON.base64(value("value"), "value")
    case .string("text"):
      guard case .string(let text)? = try value("value") else {
        throw Unreadable(reason: "with the encoding text, \"value\" must be a string")
      }
      return Array(text.utf8)
    default: throw Unreadable(reason: "\"encoding\" must be json, text or base64")
    }
  }
}
