import JSON
import Testing

@Suite struct JSONSyntaxTests {
  private func isValid(_ text: String) -> Bool {
    Array(text.utf8).withUnsafeBytes(JSONSyntax.isValid)
  }

  private func elements(_ text: String, limit: Int = 10) -> [String]? {
    let bytes = Array(text.utf8)
    return bytes.withUnsafeBytes { try? JSONSyntax.elements(of: $0, limit: limit) }?
      .map { String(decoding: bytes[$0], as: UTF8.self) }
  }

  @Test(arguments: [
    "0", "-0.5e+10", " null\n", "[]", "{ }", #"{"a":[1,{"b":"\u00fc\/ü"}],"":true}"#,
  ])
  func `valid JSON is accepted`(text: String) { #expect(isValid(text)) }

  @Test(arguments: [
    "", " ", "01", "1.", ".5", "-", "+1", "1e", "tru", "nulll", "1 2", "[1,]", "[,1]", "[1 2]",
    "[1}", "{1:2}",
    #"{"a"}"#, #"{"a":1,}"#, #""a"#, #""\x""#, #""\u12g4""#, #""\"#, "\"\t\"", "1\0", "\u{FEFF}1",
  ])
  func `what RFC 8259 does not allow is refused`(text: String) {
    #expect(!isValid(text))
    #expect(elements(text) == nil)
  }

  @Test func `an array is split one level deep, up to a limit`() {
    #expect(elements(#" [ 1 , [2,3],"],[" ] "#) == ["1", "[2,3]", #""],[""#])
    #expect(elements(" {} ") == ["{}"])
    #expect(elements("[1,2,3,4]", limit: 2) == ["1", "2", "3"])
  }

  @Test func `each element that is accepted is valid by itself, however deep it is`() {
    for depth in 120...135 {
      let text = String(repeating: "[", count: depth) + String(repeating: "]", count: depth)
      #expect((elements("[\(text)]") != nil) == isValid(text))
      #expect(isValid(text) == (depth <= 128))
    }
  }
}
