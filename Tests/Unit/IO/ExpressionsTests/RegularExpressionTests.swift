import Expressions
import Testing

@Suite struct RegularExpressionTests {
  private func matches(_ pattern: String, _ names: [String]) throws -> [String] {
    try RegularExpression(pattern).filter(names) { $0 }
  }

  @Test func `the whole name must match`() throws {
    #expect(
      try matches("(^or.*s)|(é.)", ["orders", "orders-eu", "borders", "éé", "é\0", ""]) == [
        "orders", "éé", "é\0",
      ])
  }

  @Test(arguments: [
    ("(?<env>prod|dev)-.*", ["dev-a"]), ("(?P<env>prod|dev)-(?<rest>.)", ["dev-a"]),
    (#"\(?<x>"#, ["<x>"]), (#"\Q(?<x>\E|(?<y>P)"#, ["(?<x>", "P"]), (#"\Q(?<x>"#, ["(?<x>"]),
    ("[(?<]", ["?"]), ("[](?<]", ["?"]), (#"[\](?<]"#, ["?"]), ("[[:digit:](?<]", ["?"]),
    ("[^](?<]", ["P", "é"]), ("[?]|(?<y>P)", ["P", "?"]), (#"\é"#, ["é"]),
  ])
  func `the syntax is that of Kafka's library`(pattern: String, found: [String]) throws {
    #expect(try matches(pattern, ["dev-a", "<x>", "(?<x>", "P", "?", "é"]) == found)
  }

  @Test func `nested repeats cause no backtracking`() throws {
    #expect(try matches("(a*)*(a|aa)+b", [String(repeating: "a", count: 249)]) == [])
  }

  @Test(arguments: [
    ("(", "missing )"), (#"(a)\1"#, "invalid escape"), (#"\pL{1000}"#, "too large"),
    ("(?<=a)b", "(?<"), ("(?<a-b>c)", "named capture"), ("a\\", "trailing"),
    (String(repeating: "a", count: 4_097), "4097 bytes"),
  ])
  func `a bad or large expression is refused with its cause`(pattern: String, cause: String) {
    let failure = #expect(throws: RegularExpression.Failure.self) { try matches(pattern, []) }
    #expect(failure?.description.contains(cause) == true)
  }

  @Test func `matching ends when its time is used up`() {
    #expect(throws: RegularExpression.Failure.tooSlow(limit: .zero)) {
      try RegularExpression(".*").filter(Array(0..<100_000), within: .zero) { "\($0)" }
    }
  }
}
