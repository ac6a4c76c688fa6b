import APIDescription
import Foundation
import ProtobufJSON
import TestSupport
import Testing
import TextFormats

@Suite struct MappingTests {
  private let schema: ProtobufSchema = .published

  private func type(_ name: String) throws -> Int {
    try #require(schema.messages.firstIndex { $0.name == "log.v1." + name })
  }

  private func read(_ name: String, _ text: String) throws -> [UInt8] {
    try Array(text.utf8).withUnsafeBytes { try schema.serialized(type(name), fromJSON: $0) }
  }

  /// The message as it is printed, or why it is refused.
  private func result(_ name: String, _ text: String) -> String {
    do {
      return String(
        decoding: try schema.json(type(name), fromSerialized: read(name, text)), as: UTF8.self)
    } catch {
      return "\(error)"
    }
  }

  private func oracle(_ command: String, _ file: URL) throws {
    let script: URL = URL(filePath: #filePath).deletingLastPathComponent().appending(
      path: "oracle.py")
    let process: Process = try .run(
      URL(filePath: Programs.python), arguments: ["-B", script.path, command, file.path])
    process.waitUntilExit()
    try #require(process.terminationStatus == 0)
  }

  @Test func `random messages of every type are read and printed as by Python's protobuf`() throws {
    let file: URL = FileManager.default.temporaryDirectory.appending(path: "distlog-json-\(UUID())")
    defer { try? FileManager.default.removeItem(at: file) }
    try oracle("cases", file)
    var converted: [UInt8] = []
    var names: Set<String> = []
    for line in try Array(Data(contentsOf: file)).split(separator: 0x0A) {
      let columns: [String] = line.split(separator: 0x09, omittingEmptySubsequences: false).map {
        String(decoding: $0, as: UTF8.self)
      }
      names.insert(columns[0])
      converted += try schema.json(
        type(columns[0]), fromSerialized: #require(Base64.decode(columns[1])))
      converted += "\t\(Base64.encode(try read(columns[0], columns[2])))\n".utf8
    }
    #expect(names.count == schema.messages.count)
    try Data(converted).write(to: file)
    try oracle("judge", file)
  }

  @Test(arguments: [
    ("18446744073709551615", "18446744073709551615"), ("9007199254740993.0", "9007199254740993"),
    ("1.5e1", "15"), (#""1E+3""#, "1000"), ("1200e-2", "12"), (#""00000000000000000007""#, "7"),
  ])
  func `whole numbers are read without rounding`(text: String, digits: String) {
    #expect(result("Record", #"{"offset":\#(text)}"#) == #"{"offset":"\#(digits)"}"#)
  }

  @Test(arguments: [
    "-1", "4294967296", "1.5", "1e99", "1e-1", "1e9999999999999", #""""#, #"" 1""#, #""1,000""#,
    "true", "[1]",
  ])
  func `other numbers are refused`(text: String) {
    #expect(
      result("Record", #"{"type":\#(text)}"#) == "type must be a whole number from 0 to 4294967295")
  }

  @Test func `null is a missing field, and bytes may be base64url`() {
    #expect(result("Record", #"{"value":"-_8","headers":null,"key":null}"#) == #"{"value":"+/8="}"#)
  }

  @Test(arguments: [
    (
      "DeleteLogRequest", #"{"name":"a","nam":1}"#,
      #"the message has the unknown name "nam"; it can have name"#
    ),
    ("Record", #"{"hasEmptyKey":true,"has_empty_key":true}"#, "the message has hasEmptyKey twice"),
    (
      "ProduceRequest", #"{"records":[{},{"key":"a b"}]}"#,
      "records[1].key must be a string in base64"
    ),
    ("ProduceRequest", #"{"records":[null]}"#, "records[0] must be an object"),
    ("ProduceRequest", #"{"records":{}}"#, "records must be an array"),
    ("ProduceRequest", #"{"log":"\ud800"}"#, "log has text that is not valid Unicode"),
    (
      "LogConfig", #"{"compact":true}"#,
      "compact must be one of TOGGLE_UNSPECIFIED, TOGGLE_ON, TOGGLE_OFF"
    ),
    ("LogConfig", #"{"labels":{"a":1}}"#, #"labels["a"] must be a string"#),
    ("LogConfig", #"{"labels":[]}"#, "labels must be an object"),
    ("LogConfig", #"{"labels":{"a":"","a":""}}"#, #"labels has "a" twice"#),
    (
      "Record", "{}{}", "the message is not a JSON object: byte 2: unexpected text after the object"
    ),
  ])
  func `an error names the wrong value`(name: String, text: String, error: String) {
    #expect(result(name, text) == error)
  }

  @Test func `depth and the length of arrays are limited`() {
    func nested(_ depth: Int) -> String {
      String(repeating: #"{"partitionCursors":["#, count: depth) + "{}"
        + String(repeating: "]}", count: depth)
    }
    #expect(result("Cursor", nested(16)) == nested(16))
    #expect(result("Cursor", nested(17)).hasSuffix("is nested more than 16 deep"))
    #expect(result("Cursor", nested(100_000)).hasSuffix("more than 128 levels"))
    let slots = String(repeating: "0,", count: 100_000)
    #expect(
      result("ReadGroupRequest", #"{"slots":[\#(slots)0]}"#)
        == "slots has more than 100000 elements")
  }
}
