import DistlogClient
import JSON
import Testing

@testable import ClientProgram

struct RecordTextTests {
  private func print(_ writer: RecordWriter, _ records: [Record]) throws -> String {
    var output = OutputBuffer(capacity: 1)
    try SampleBatch.consumed(records).forEach { view throws(DistlogError) in
      try writer.write(view, to: &output)
      return true
    }
    return output.withUnsafeBytes { String(decoding: $0, as: UTF8.self) }
  }

  @Test func `a format prints the fields it names`() throws {
    let record = Record(
      value: Array("hi\n".utf8), key: Array("k".utf8),
      headers: [.init(name: "a", value: Array("1".utf8))], timestamp: 1_500_000_000)
    let format = try RecordFormat(#"%o %t{ms} %k %v{hex} %v{base64} %v{json} %s %K %h %%\t\x41"#)
    #expect(
      try print(.format(format), [record])
        == "0 1500 k 68690a aGkK \"hi\\n\" 3 1 a=1 %\tA\n")
  }

  @Test(arguments: ["%", "%x", "%v{", "%v{big32}", "%o{hex}", "\\", "\\q", "\\x4"])
  func `an invalid format is rejected`(text: String) {
    #expect(throws: RecordFormat.Unreadable.self) { try RecordFormat(text) }
  }

  @Test func `JSON framing preserves key, headers, timestamp and any bytes`() throws {
    let record = Record(
      value: [0, 255, 10], key: [1, 2],
      headers: [.init(name: "n\"", value: [7]), .init(name: "e", value: [])],
      timestamp: 123)
    let line = try print(.framing(.json), [record])
    let back = try Array(line.utf8).withUnsafeBytes { try RecordJSON.read($0) }
    #expect(back == record)
    #expect(line.hasSuffix("}\n"))
  }

  @Test(arguments: [
    "", "[]", "{", #"{"value":"paid"}"#, #"{"id":"e1","value":"abc="}"#,
    #"{"key":"a","value":"YQ=="}"#, #"{"value":"YQ=="} x"#,
    #"{"timestamp":-1}"#, #"{"timestamp":"1970-01-01"}"#, #"{"timestamp":"1969-12-31"}"#,
    #"{"headers":{}}"#, #"{"headers":[{"value":"YQ=="}]}"#,
    "{\"value\":\"\u{1}\"}", #"{"a":"\ud800"}"#,
  ])
  func `a line that is not a valid JSON record is rejected`(text: String) {
    #expect(throws: RecordJSON.Unreadable.self) {
      try Array(text.utf8).withUnsafeBytes { try RecordJSON.read($0) }
    }
  }

  @Test(arguments: [
    (#"{"value":"YQ==","foo":1}"#, "foo"), (#"{"Value":"YQ=="}"#, "Value"),
    (#"{"value":"YQ==","value":"Yg=="}"#, "value"), (#"{"value":"YQ==","crc32c":5}"#, "crc32c"),
    (#"{"type":1}"#, "type"), (#"{"headers":[{"name":"a","valve":"YQ=="}]}"#, "valve"),
    (#"{"timestamp":1,"timestampUnixNano":"1"}"#, "timestamp"),
  ])
  func `unknown, repeated and unsupported JSON members are rejected by name`(
    text: String, name: String
  ) {
    #expect {
      try Array(text.utf8).withUnsafeBytes { try RecordJSON.read($0) }
    } throws: { error in
      let error = error as? RecordJSON.Unreadable
      return error?.isUsage == true && error?.reason.contains(name) == true
    }
  }

  @Test(arguments: [
    (#"{"key":"ada","id":"e1","value":{"paid": 7}}"#, #"{"paid": 7}"#),
    (#"{"key":"ada","id":7,"value":"paid"}"#, "paid"), (#"{"key":"ada","value":"a b"}"#, "a b"),
    (#"{"key":"ada","headers":{"from":"shop"},"value":"YQ=="}"#, "YQ=="),
    (#"{"key":"ada","encoding":"base64","value":"YQ=="}"#, "a"),
    (#"{"key":"YWRh","value":"YQ=="}"#, "a"),
  ])
  func `a line means what it means to HTTP, unless it is clearly in base64`(
    text: String, value: String
  ) throws {
    let record = try Array(text.utf8).withUnsafeBytes { try RecordJSON.read($0) }
    #expect(record.key == Array("ada".utf8))
    #expect(record.value == Array(value.utf8))
  }

  @Test func `JSON members that the server sets are ignored`() throws {
    let text = #"{"value":"YQ==","offset":"3","term":"1","type":0,"key":null}"#
    let record = try Array(text.utf8).withUnsafeBytes { try RecordJSON.read($0) }
    #expect(record == Record(value: Array("a".utf8)))
  }

  @Test func `a record is split into key and value at the first separator`() {
    func parted(_ text: String, _ separator: String) -> (String?, String) {
      Array(text.utf8).withUnsafeBytes { bytes in
        let (key, value) = KeySplit.split(bytes, at: Array(separator.utf8))
        return (
          key.map { String(decoding: $0, as: UTF8.self) }, String(decoding: value, as: UTF8.self)
        )
      }
    }
    #expect(parted("a:b:c", ":") == ("a", "b:c"))
    #expect(parted("a=:=>b", "=>") == ("a=:", "b"))
    #expect(parted("none", ":") == (nil, "none"))
    #expect(parted("", ":") == (nil, ""))
    #expect(parted(":v", ":") == ("", "v"))
  }
}
