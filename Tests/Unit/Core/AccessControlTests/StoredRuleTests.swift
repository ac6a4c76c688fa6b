import AccessControl
import Testing

struct StoredRuleTests {
  private func rules(
    _ file: String = "", of subject: String = "user:a", _ stored: (String, String, Bool)...
  ) throws
    -> Authorizer
  {
    var rules = Authorizer(try Policy(parsing: file, file: "policy.csv"))
    rules.store(stored, of: subject)
    return rules
  }

  private func actions(_ rules: Authorizer, of subject: String = "user:a") -> [Action] {
    Action.allCases.filter { rules.allows(subject: subject, action: $0, object: "x") }
  }

  @Test func `a denial wins, whether it is in the file or stored`() throws {
    let both = try rules(
      "p, user:a, x, produce, deny\np, user:a, *, consume", ("x", "write", false),
      ("x", "read", true))
    #expect(actions(both) == [.describe, .create])
  }

  @Test func `a stored denial leaves the action access to those who have it from the file`() throws
  {
    let denied = try rules(
      "p, ops, *, access\np, ops, *, backup\ng, root, ops", of: "ops", ("*", "admin", true))
    #expect(actions(denied, of: "root") == [.access])
    #expect(
      actions(try rules("", ("*", "admin", false), ("*", "access", true))).contains(.access)
        == false)
  }

  @Test func `no rule for readers or writers lets a client take jobs`() throws {
    for grant in ["read", "write", "consume", "kafka:Topic:Read", "kafka:Topic:Delete"] {
      #expect(!actions(try rules("", ("*", grant, false))).contains(.work), "\(grant)")
    }
    #expect(actions(try rules("", ("x", "work", false))) == [.describe, .work])
    #expect(actions(try rules("p, user:a, *, work", ("x", "kafka:Topic:All", true))) == [])
  }

  @Test func `a part of an action allows neither the whole nor another part`() throws {
    let reader = try rules("", ("x", "kafka:Topic:Read", false), ("x", "kafka:Group:Read", false))
    #expect(actions(reader) == [.consume])
    #expect(reader.allows(subject: "user:a", action: .group, part: .readGroup, object: "x"))
    #expect(!reader.allows(subject: "user:a", action: .group, part: .deleteGroup, object: "x"))
  }

  @Test func `a denied part denies the whole action, but no other part`() throws {
    let member = try rules("p, user:a, *, group", ("x", "kafka:Group:Delete", true))
    #expect(actions(member) == [])
    #expect(member.reach(subject: "user:a", action: .group) == .some)
    #expect(member.allows(subject: "user:a", action: .group, part: .readGroup, object: "x"))
  }

  @Test func `no certificate gets the stored rules of a user`() throws {
    let all = try rules("p, user:a, x, backup\ng, bob, user:a", ("x", "delete", false))
    #expect(actions(all) == [.delete, .backup])
    #expect(actions(all, of: "bob") == [.backup])
  }

  @Test func `any group can be named, and has one spelling`() throws {
    let names = ["app:1", "app%3a1", "%61pp%3A*", "a%2A", "\u{E4}", "..", "log%3Ax"]
    let texts = try names.map { try ObjectPattern($0, isEscaped: true).text }
    #expect(texts == ["app%3A1", "app%3A1", "app%3A*", "a%2A", "%C3%A4", "..", "log%3Ax"])
    for bad in ["a b", "a%", "a%zz", "a*b", "a\u{A0}", String(repeating: "a", count: 256)] {
      #expect(throws: ObjectPattern.Invalid.self) { try ObjectPattern(bad, isEscaped: true) }
    }
    #expect(
      try rules("p, b, app:1, transaction").allows(
        subject: "b", action: .transaction, object: "app%3A1"))
  }
}
