internal import DistlogClient
internal import JSON

/// Reads a line of the HTTP port's `?view=ndjson`, in which the key, the value and each header name their encoding.
struct RecordsViewJSON {
  private typealias Unreadable = RecordJSON.Unreadable

  /// More than any valid object or list of headers has.
  private static let maxParts: Int = 10_000

  /// The values as they are written: the encoding `json` stores exactly these bytes.
  private var members: [(name: String, text: UnsafeRawBufferPointer)] = []

  /// Nil unless the text is an object with the member "encoding".
  init?(_ text: UnsafeRawBufferPointer) {
    guard let found = try? JSONSyntax.members(of: text, limit: Self.maxParts) else { return nil }
    for member in found {
      guard case .string(let name)? = try? JSONValue(parsing: .init(rebasing: text[member.name]))
      else { return nil }
      members.append((name, UnsafeRawBufferPointer(rebasing: text[member.value])))
    }
    guard self.text("encoding") != nil else { return nil }
  }

  func record() throws(RecordJSON.Unreadable) -> Record {
    try check(
      [
        "key", "headers", "time", "offset", "log", "partition", "position", "hasEmptyKey",
        "hasNullValue",
      ] + JobJSON.names,
      in: "a record with \"encoding\"")
    var record: Record = Record(value: try content())
    record.timestamp = try RecordJSON.time(value("time"))
    record.hasEmptyKey = try RecordJSON.flag(value("hasEmptyKey"), "hasEmptyKey")
    record.hasNullValue = try RecordJSON.flag(value("hasNullValue"), "hasNullValue")
    if let key = text("key") { record.key = try Self.part(key, "the key", with: []).content() }
    if let list = text("headers") { record.headers = try Self.headers(list) }
    return record
  }

  private static func headers(_ list: UnsafeRawBufferPointer) throws(Unreadable) -> [Record.Header]
  {
    guard list.first == UInt8(ascii: "["),
      let elements = try? JSONSyntax.elements(of: list, limit: maxParts), elements.count <= maxParts
    else { throw Unreadable(reason: "\"headers\" is not an array of at most \(maxParts) headers") }
    return try elements.map { range throws(Unreadable) in
      let object: Self = try part(
        .init(rebasing: list[range]), "a header", with: ["name", "hasNullValue"])
      guard case .string(let name)? = try object.value("name") else {
        throw Unreadable(reason: "a header has no \"name\"")
      }
      var header: Record.Header = Record.Header(name: name, value: try object.content())
      header.hasNullValue = try RecordJSON.flag(object.value("hasNullValue"), "hasNullValue")
      return header
    }
  }

  private static func part(_ text: UnsafeRawBufferPointer, _ what: String, with names: [String])
    throws(Unreadable) -> Self
  {
    guard let object = Self(text) else {
      throw Unreadable(
        reason: "\(what) has no \"encoding\", although its record has one",
        hint: "write it as in {\"encoding\":\"text\",\"value\":\"a\"}")
    }
    try object.check(names, in: what)
    return object
  }

  private func check(_ names: [String], in what: String) throws(Unreadable) {
    try RecordJSON.check(members.map(\.name), ["value", "encoding"] + names, in: what)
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
    guard let written = text("value") else { throw Unreadable(reason: "\"value\" is missing") }
    switch try value("encoding") {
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
