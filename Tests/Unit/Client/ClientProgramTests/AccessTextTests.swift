import JSON
import LogAPI
import Testing

@testable import ClientProgram
@testable import DistlogClient

/// Tests what `acl whoami` and `acl check` print.
struct AccessTextTests {
  @Test func `whoami prints the identity that the server reports`() {
    let identity = ClientIdentity(
      WhoAmIResponse(
        subject: "alice", issuer: "CN=ca", notAfterUnixNano: 1_700_000_000_000_000_000,
        roles: ["writers", "all"]))
    #expect(
      identity.table == """
        FIELD        VALUE
        subject      alice
        issuer       CN=ca
        valid until  2023-11-14T22:13:20.000000000Z
        groups       writers, all

        """)
    #expect(
      identity.json.text
        == #"{"subject":"alice","issuer":"CN=ca","notAfter":"2023-11-14T22:13:20.000000000Z","#
        + #""groups":["writers","all"]}"#)
    #expect(ClientIdentity(WhoAmIResponse()).json.text.contains(#""notAfter":null"#))
  }

  @Test func `a decision names the rule that decides`() {
    func decision(_ isAllowed: Bool, _ rule: String) -> AccessDecision {
      AccessDecision(CheckAccessResponse(allowed: isAllowed, rule: rule))
    }
    let rule = "policy.csv:3: p, alice, orders, produce"
    #expect(decision(true, rule).text == "allowed by " + rule)
    #expect(decision(false, rule + ", deny").text == "denied by \(rule), deny")
    #expect(decision(false, "").text == "denied: no rule applies")
    #expect(decision(true, rule).json.text == #"{"allowed":true,"rule":"\#(rule)"}"#)
  }
}

/// Tests how `acl check` reads its words.
struct AccessQuestionTests {
  @Test(
    arguments: [
      (["produce"], "", "produce", "default"), (["produce", "orders"], "", "produce", "orders"),
      (["produce", "log:orders"], "", "produce", "orders"),
      (["produce", "log:backup"], "", "produce", "backup"),
      (["alice", "cluster.admin"], "alice", "cluster.admin", "default"),
      (["alice", "consume", "orders"], "alice", "consume", "orders"),
      (["produce", "consume", "backup"], "produce", "consume", "backup"),
      (["", "consume", "backup"], "", "consume", "backup"),
    ] as [([String], String, String, String)])
  func `acl check takes an action, before it a subject, and after it a log`(
    words: [String], subject: String, action: String, log: String
  ) throws {
    let question = try AccessQuestion(words)
    #expect([question.subject, question.action, question.log] == [subject, action, log])
  }

  @Test(
    arguments: [
      ([], "one to three words", "`distlog-client acl check alice produce orders`"),
      (["a", "produce", "b", "c"], "one to three words", "[SUBJECT] ACTION [LOG]"),
      (["prodcue"], "no action \"prodcue\"", "did you mean \"produce\"?"),
      (["alice"], "no action \"alice\"", "the actions are produce, consume"),
      (["alice", "Consume"], "neither \"alice\" nor \"Consume\"", "did you mean \"consume\"?"),
      (["alice", "orders"], "neither", "`distlog-client acl check alice produce orders`"),
      (["produce", "alice", "orders"], "no action \"alice\"", "[SUBJECT] ACTION [LOG]"),
      (["consume", "backup"], "both actions", "`consume log:backup` for the log backup"),
    ] as [([String], String, String)])
  func `words that are no question are rejected with an example`(
    words: [String], message: String, hint: String
  ) {
    let error = #expect(throws: ProgramFailure.self) { try AccessQuestion(words) }
    #expect(error?.exitCode == .usage)
    let text = error?.text(asJSON: false) ?? ""
    #expect(text.contains(message) && text.contains(hint), "\(text)")
  }
}
