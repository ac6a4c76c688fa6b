import AccessControl
import Testing

@Suite struct PolicyReviewTests {
  private static let clean = """
    p, staff, *, consume
    p, contractors, payroll, consume, deny
    g, bob, staff
    g, token:eve, staff

    """

  private func mistakes(after lines: String) throws -> [String] {
    PolicyReview(try Policy(parsing: Self.clean + lines, file: "f"), clusterLog: "default").mistakes
  }

  @Test(arguments: [
    ("g, bob, contractors  # until March", "a comment needs a line"),
    ("g, bob, contractors // until March", "a comment needs a line"),
    ("g, bob, contractor", "write \"contractors\""), ("g, bob, Staff", "write \"staff\""),
    ("g, bob, contractors\u{A0}", "invisible"), ("g, temp-*, contractors", "star"),
    ("p, temp-*, payroll, consume", "star"), ("p, 'bob', payroll, consume", "quotes"),
    ("p, \u{201C}bob\u{201D}, payroll, consume", "quotes"),
    ("p, token:, payroll, consume, deny", "names nobody"),
    ("g, User:alice, contractors", "write \"user:alice\""),
    ("p, Token:eve, *, produce", "write \"token:eve\""),
    ("p, group:staff, payroll, produce", "write \"staff\""),
    ("p, bob, *, peer, deny", "tls.peerNames"), ("p, node1, *, peer", "tls.peerNames"),
    ("p, bob, payroll, metrics, deny", "whole cluster"),
    ("# not bob\rp, bob, *, consume, deny", "CR alone"),
  ])
  func `a line that cannot do what it seems to is named`(line: String, problem: String) throws {
    let found: [String] = try mistakes(after: line)
    #expect(found.map { $0.prefix(5) } == ["f:5: "])
    #expect(found.first?.contains(problem) == true)
  }

  @Test(arguments: [
    "", "g, bob, team #1\np, team #1, *, produce", "g, bob, t-*\np, t-*, a, consume, deny",
    "g, token:a#EXT#@b, staff", "p, gone, *, consume, deny", "p, bob, def*, metrics",
    "g, ann, inner\ng, inner, staff", "p, O'Neil, *, produce", "# a, b\r\n",
    "p, user:alice, salaries, consume, deny", "g, bob, role:admin\np, role:admin, *, produce",
    "p, spiffe://example.org/billing, *, produce", "g, bob, spiffe://example.org/team",
    "p, User:alice, salaries, consume, deny", "p, temp-*, payroll, consume, deny",
    "p, role:new, *, consume", "g, bob, new-team", "p, *.example.com, *, consume",
    "g, user:shop, shop\np, user:shop, *, produce",
  ])
  func `lines that do what they say are accepted`(lines: String) throws {
    #expect(try mistakes(after: lines).isEmpty)
  }

  @Test func `a file from a spreadsheet has the same rules`() throws {
    let text = "\"# a, b\",,,,\r\np,staff,*,consume,\r\n,,,,\r\ng,zoë,staff,,\r\n"
    let policy = try Policy(parsing: text, file: "f")
    #expect(policy.rules.map(\.text) == ["p, staff, *, consume"])
    #expect(policy.memberships.map { [$0.member, $0.group] } == [["zoë", "staff"]])
    #expect(policy.endsInLineFeed)
  }
}
