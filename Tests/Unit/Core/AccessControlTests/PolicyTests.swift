import AccessControl
import Testing

@Suite struct PolicyTests {
  @Test func `proglog's policy file loads unchanged`() throws {
    let policy = try Policy(
      parsing: "p, root, *, produce\np, root, *, consume\n", file: "policy.csv")
    #expect(policy.rules.map(\.text) == ["p, root, *, produce", "p, root, *, consume"])
    #expect(policy.memberships.isEmpty)
  }

  @Test func `comments, blank lines, white space and line ends change nothing`()
    throws
  {
    let text = """
      # who may write\r
      \r
      \t p ,\troot  ,*,produce \t\r
         # nothing here
      p,"root",log:orders-*,consume,deny

      g, alice ,writers
      """
    let policy = try Policy(parsing: text, file: "policy.csv")
    #expect(
      policy.rules.map(\.text) == ["p, root, *, produce", "p, root, orders-*, consume, deny"])
    #expect(policy.rules.map(\.line) == [3, 5])
    #expect(policy.memberships.map(\.member) == ["alice"])
    #expect(policy.memberships.map(\.group) == ["writers"])
  }

  @Test func `a subject in quotes may contain commas and quotes`() throws {
    let policy = try Policy(
      parsing: "p, \"CN=a \"\"b\"\",O=c\" , *, produce", file: "policy.csv")
    #expect(policy.rules.map(\.subject) == ["CN=a \"b\",O=c"])
  }

  @Test func `an empty file is valid and allows nothing`() throws {
    for text in ["", "\n\n", "#"] {
      #expect(try Policy(parsing: text, file: "policy.csv").rules.isEmpty)
    }
  }

  @Test(arguments: [
    ("p, root, *, prodcue", "unknown action \"prodcue\"", "Did you mean \"produce\"?"),
    ("p, root, *, Produce", "unknown action \"Produce\"", "Did you mean \"produce\"?"),
    ("p, root, *, cluster.reed", "unknown action \"cluster.reed\"", "\"cluster.read\"?"),
    ("p, root, *, *", "unknown action \"*\"", "The actions are produce, consume,"),
    ("p, root, *, produce # all", "unknown action", "\"produce\"?"),
    ("p, root, *, ", "an empty action", "The actions are produce"),
    ("p, root, *, produce, denied", "unknown effect \"denied\"", "Did you mean \"deny\"?"),
    ("p, root, *, produce,, deny", "expected 4 or 5 columns but found 6", "p, subject"),
    ("p, root, *", "expected 4 or 5 columns but found 3", "p, subject, object, action"),
    ("p, root, *, produce, deny, x", "expected 4 or 5 columns but found 6", "p, subject"),
    ("p", "expected 4 or 5 columns but found 1", "p, subject"),
    ("p, , *, produce", "an empty subject", "certificate"),
    ("p, *, orders, produce", "* as subject", "star"),
    ("p, root, , produce", "an empty object", "orders-*"),
    ("p, root, log:, produce", "an empty object", "orders-*"),
    ("p, root, or*ers, produce", "is not a valid log name", "last character"),
    ("p, root, topic:a, produce", "is not a valid log name", "A-Z a-z"),
    ("p, root, .., produce", "is not a valid log name", "A-Z a-z"),
    ("p, root, \u{43E}rders, produce", "is not a valid log name", "A-Z a-z"),
    ("g, alice", "expected 3 columns but found 2", "g, member, group"),
    ("g, alice, writers, x", "expected 3 columns but found 4", "g, member, group"),
    ("g, , writers", "an empty member", "certificate"),
    ("g, alice, *", "* as group", "star"),
    ("P, root, *, produce", "unknown kind of rule \"P\"", "lower case"),
    ("allow root", "unknown kind of rule \"allow root\"", "p (a rule)"),
    ("p, \"root, *, produce", "a missing closing quote", "Add the closing quote"),
    ("p, \"ro\"ot, *, produce", "text after a closing quote", "whole column"),
    ("p, ro\u{0}ot, *, produce", "a control character", "Remove it"),
    ("p, root\r, *, produce", "a control character", "Remove it"),
  ])
  func `an invalid line is reported with its file, line number, reason and remedy`(
    line: String, reason: String, remedy: String
  ) {
    let error = #expect(throws: PolicyError.self) {
      try Policy(parsing: "# first\n\(line)\n", file: "certs/policy.csv")
    }
    #expect(error?.line == 2)
    #expect(error?.reason.contains(reason) == true, "\(error?.reason ?? "none")")
    #expect(error?.remedy.contains(remedy) == true, "\(error?.remedy ?? "none")")
    #expect(error?.description.hasPrefix("certs/policy.csv:2: ") == true)
  }

  @Test func `an error message is one short line of printable ASCII, whatever the file contains`() {
    let hostile = "p, \u{1B}[31m\u{2028}\u{202E}" + String(repeating: "x", count: 70_000)
    let error = #expect(throws: PolicyError.self) { try Policy(parsing: hostile, file: "f") }
    let message = error?.description ?? ""
    #expect(message.utf8.count < 1_000)
    #expect(message.unicodeScalars.allSatisfy { $0.value >= 0x20 && $0.value < 0x7F })
  }

  @Test func `a file over the size limit is rejected before it is parsed`() {
    let error = #expect(throws: PolicyError.self) {
      try Policy(parsing: String(repeating: " ", count: Policy.maxBytes + 1), file: "f")
    }
    #expect(error?.line == 0)
  }

  @Test func `object names in rules have at most 249 characters`() throws {
    let longest = String(repeating: "a", count: 249)
    #expect(try Policy(parsing: "p, r, \(longest), produce", file: "f").rules.count == 1)
    #expect(throws: PolicyError.self) {
      try Policy(parsing: "p, r, \(longest)a, produce", file: "f")
    }
  }
}
