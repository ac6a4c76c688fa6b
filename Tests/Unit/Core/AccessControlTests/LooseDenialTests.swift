import AccessControl
import Testing

struct LooseDenialTests {
  private static let clients: [String] = [
    "bob", "user:bob", "token:bob", "user:temp-1", "temp-2", "user:ann",
  ]
  private static let everybody: String = clients.map { "p, \($0), *, consume\n" }.joined()

  private func rules(_ lines: String = "") throws -> Authorizer {
    Authorizer(try Policy(parsing: Self.everybody + lines, file: "policy.csv"))
  }

  private func denied(_ rules: Authorizer) -> [String] {
    Self.clients.filter { !rules.allows(subject: $0, action: .consume, object: "x") }
  }

  private func writers(_ rules: Authorizer) -> [String] {
    Self.clients.filter { rules.allows(subject: $0, action: .produce, object: "x") }
  }

  @Test(arguments: [
    ("bob", ["bob", "user:bob", "token:bob"]), ("User:bob", ["bob", "user:bob", "token:bob"]),
    ("user:bob", ["user:bob"]), ("Token:bob", ["token:bob"]), ("certificate:bob", ["bob"]),
    ("CN=bob", ["bob"]), ("token: bob", ["token:bob"]), ("token:*", ["token:bob"]),
    ("temp-*", ["user:temp-1", "temp-2"]), ("user:t*-1", ["user:temp-1"]),
    ("\u{201C}ann\u{201D}", ["user:ann"]), ("ann\u{A0}", ["user:ann"]),
    ("ann,temp-2", ["temp-2", "user:ann"]), ("bo", []), ("CN=a,O=bob", []), ("bob*bob", []),
  ])
  func `a denial applies to all that its subject means, and a permission to nobody else`(
    subject: String, meant: [String]
  ) throws {
    let literal: [String] = Self.clients.filter { $0 == subject }
    var stored: Authorizer = try rules()
    stored.store([("x", "read", true), ("x", "write", false)], of: subject)
    let file = try rules("p, \"\(subject)\", x, consume, deny\np, \"\(subject)\", x, produce")
    for one in [stored, file] {
      #expect(denied(one) == meant)
      #expect(writers(one) == literal)
    }
    stored.store([], of: subject)
    #expect(denied(stored) == [])
  }

  @Test func `a denial ignores case, unless its subject is a client of its own`() throws {
    #expect(denied(try rules("p, user:Ann, x, consume, deny")) == ["user:ann"])
    #expect(denied(try rules("p, user:Ann, x, consume, deny\np, user:Ann, y, consume")) == [])
  }

  @Test func `a user gets the denials of the roles of its plain name, and no permission`() throws {
    let roles: String = "g, ann, temps\ng, temps, outsiders\np, temps, x, produce\n"
    let file: Authorizer = try rules(roles + "p, outsiders, x, consume, deny")
    #expect(denied(file) == ["user:ann"])
    #expect(writers(file) == [])
    for role in ["outsiders", "Outsiders", "group:outsiders", "out*"] {
      var stored: Authorizer = try rules(roles)
      stored.store([("x", "read", true)], of: role)
      #expect(denied(stored) == ["user:ann"], "\(role)")
    }
  }

  @Test func `a denial for a role, or for a certificate in an ACL, spares the user of that name`()
    throws
  {
    #expect(denied(try rules("g, temp-2, ann\np, ann, x, consume, deny")) == ["temp-2"])
    var stored: Authorizer = try rules()
    stored.store([("x", "kafka:Topic:Read", true)], of: "bob")
    #expect(denied(stored) == ["bob"])
  }
}
