import AccessControl
import Testing

@Suite struct PolicyReviewTests {
  private static let clean = """
    p, staff, *, consume
    p, contractors, payroll, consume, deny
    g, bob, staff
    g, token:eve, staff

    """

  private func warnings(after lines: String) throws -> [PolicyWarning] {
    PolicyReview(try Policy(parsing: Self.clean + lines, file: "f"), clusterLog: "default").warnings
  }

  @Test(arguments: [
    ("g, bob, contractors  # until March", "a comment needs a line", true),
    ("g, bob, contractors // until March", "a comment needs a line", true),
    ("g, bob, contractor", "did you mean \"contractors\"", true),
    ("g, bob, contractors\u{A0}", "invisible", true), ("g, temp-*, contractors", "star", true),
    ("p, temp-*, payroll, consume, deny", "star", true),
    ("p, 'bob', payroll, consume, deny", "quotes", true),
    ("p, \u{201C}bob\u{201D}, payroll, consume, deny", "quotes", true),
    ("p, Bob, payroll, consume, deny", "does not apply to \"bob\"", true),
    ("p, eve, payroll, consume, deny", "does not apply to \"token:eve\"", true),
    ("p, User:alice, salaries, consume, deny", "did you mean \"user:alice\"", true),
    ("g, User:alice, contractors", "did you mean \"user:alice\"", true),
    ("p, Token:eve, *, produce", "did you mean \"token:eve\"", true),
    ("p, group:staff, payroll, consume, deny", "did you mean \"staff\"", true),
    ("p, role:new, *, consume", "has this prefix", false),
    ("p, bob, *, peer, deny", "tls.peerNames", true),
    ("p, bob, payroll, metrics, deny", "counts only on", true),
    ("# not bob\rp, bob, *, consume, deny", "CR alone", true),
    ("g, bob, new-team", "no rule names", false), ("p, node1, *, peer", "no effect", false),
    ("p, *.example.com, *, consume", "star", false),
  ])
  func `a line that cannot do what it seems to is named`(
    line: String, problem: String, isMistake: Bool
  ) throws {
    let found = try warnings(after: line)
    #expect(found.map(\.line) == [5])
    #expect(found.first?.problem.contains(problem) == true)
    #expect(found.first?.isMistake == isMistake)
  }

  @Test(arguments: [
    "", "g, bob, team #1\np, team #1, *, produce", "g, bob, t-*\np, t-*, a, consume, deny",
    "g, token:a#EXT#@b, staff", "p, gone, *, consume, deny", "p, bob, def*, metrics",
    "g, ann, inner\ng, inner, staff", "p, O'Neil, *, produce", "# a, b\r\n",
    "p, user:alice, salaries, consume, deny", "g, bob, role:admin\np, role:admin, *, produce",
    "p, spiffe://example.org/billing, *, produce",
  ])
  func `lines that do what they say get no warning`(lines: String) throws {
    #expect(try warnings(after: lines).isEmpty)
  }

  @Test func `a file from a spreadsheet or PowerShell has the same rules`() throws {
    let text = "\u{FEFF}\"# a, b\",,,,\r\np,staff,*,consume,\r\n,,,,\r\ng,zoë,staff,,\r\n"
    let pairs = text.utf16.map { [UInt8($0 >> 8), UInt8($0 & 255)] }
    for bytes in [Array(text.utf8), Array(pairs.joined()), pairs.flatMap { $0.reversed() }] {
      let policy = try Policy(parsing: bytes, file: "f")
      #expect(policy.rules.map(\.text) == ["p, staff, *, consume"])
      #expect(policy.memberships.map { [$0.member, $0.group] } == [["zoë", "staff"]])
      #expect(policy.endsInLineFeed)
    }
  }
}
