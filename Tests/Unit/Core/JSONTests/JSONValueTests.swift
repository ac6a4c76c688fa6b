import JSON
import Testing

struct JSONValueTests {
  private func parse(_ text: String) throws -> JSONValue {
    try Array(text.utf8).withUnsafeBytes { try JSONValue(parsing: $0) }
  }

  @Test func `every kind of value is parsed`() throws {
    let value = try parse(#" { "a" : [1, -2.5e3, true, false, null, "\u00e9\ud83d\ude00\n/"] } "#)
    #expect(
      value["a"]
        == .array([
          .number("1"), .number("-2.5e3"), .bool(true), .bool(false), .null, .string("é😀\n/"),
        ]))
  }

  @Test(arguments: [
    "", "{", #"{"a"}"#, "[1,]", "[1] 2", "NaN", "tru", "1-", #""a"#, "\"\n\"", #""\x""#,
    #""\ud800""#, #""\u+041""#, #""\u-000""#,
  ])
  func `malformed text is rejected`(text: String) {
    #expect(throws: JSONValue.Malformed.self) { try parse(text) }
  }

  @Test func `a million nested arrays are rejected`() {
    #expect(throws: JSONValue.Malformed.self) {
      try parse(String(repeating: "[", count: 1_000_000))
    }
  }
}
