import ArgumentParser
import ClientProgram
import DistlogClient
import JSON

private struct SubjectValue: ArgumentValue {
  static let forms: String =
    "user:NAME, token:NAME, or the name of a certificate or of a group in the policy file"
  let text: String

  static func parse(_ text: String) -> SubjectValue? {
    text.isEmpty ? nil : SubjectValue(text: text)
  }
}

struct AclGrantCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "grant", abstract: "Store access rules in the cluster.",
    discussion: """
        distlog-client acl grant user:billing --read orders --group billing --write invoices
        distlog-client acl grant user:billing --action truncate --on 'billing-*'
        distlog-client acl grant user:billing --deny --read salaries

      Flags may be repeated, and a name that ends with a star is a prefix. A denial for a plain name applies to the certificate, \
      the user and the token of that name, and its subject may have stars. Needs the action `access`. Exits 10 if the rules \
      are stored, but a server has not confirmed them.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(
    help: "\(SubjectValue.forms).", completion: Completion.subjects, transform: SubjectValue.read)
  private var subject: SubjectValue

  @OptionGroup var options: RuleOptions

  func validate() throws {
    guard !options.isEmpty else { throw ValidationError("Name a rule, such as --read LOG.") }
  }

  func run(_ context: VerbContext) async throws {
    let rules: [ACLRule] = try options.rules(of: subject.text)
    let update: AccessUpdate = try await context.client().grant(rules)
    let known: String =
      rules.count > update.granted ? ", \(rules.count - update.granted) stored already" : ""
    try context.show(
      json: update.json,
      table: "\(subject.text): \(ACLRule.counted(update.granted)) added\(known)\n")
    try update.requireConfirmation()
  }
}

struct AclRevokeCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "revoke", abstract: "Remove stored access rules.",
    discussion: """
        distlog-client acl revoke user:billing --write invoices
        distlog-client acl revoke user:billing --all

      Exits 12 if the right remains through a wider rule, a role or the policy file, and names that rule. Exits 10 if the change \
      is stored, but a server has not confirmed it.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(
    help: "\(SubjectValue.forms).", completion: Completion.subjects, transform: SubjectValue.read)
  private var subject: SubjectValue

  @OptionGroup var options: RuleOptions

  @Flag(help: "All stored rules of the subject, including denials.")
  var all: Bool = false

  func validate() throws {
    guard all == options.isEmpty else {
      throw ValidationError("Give either --all or rules, such as --read LOG.")
    }
  }

  func run(_ context: VerbContext) async throws {
    let named: [ACLRule] = try options.rules(of: subject.text)
    let client: DistlogClient = try context.client()
    let stored: [ACLRule]
    do throws(DistlogError) {
      stored = try await client.rules(of: subject.text, warns: false)
    } catch var error {
      // The right to list would not be enough.
      if error.reason == .aclDenied { error.metadata["action"] = "access" }
      throw error
    }
    let update: AccessUpdate =
      all
      ? try await client.revokeAll(of: subject.text)
      : try await client.revoke(named)
    let missing: [ACLRule] = named.filter { rule in
      update.revoked < named.count && !stored.contains { $0.text == rule.text }
    }
    let lacks: [String] = stored.isEmpty ? ["rules"] : missing.map { "rule \"\($0.text)\"" }
    for what in lacks {
      context.notes.warn(
        "\(subject.text) has no stored \(what); `distlog-client acl list` shows what is stored")
    }
    var object: JSONObject = update.json
    object.set("notStored", missing.map(\.json))
    let meant: String = stored.last?.subject ?? subject.text
    try context.show(json: object, table: "\(meant): \(ACLRule.counted(update.revoked)) removed\n")
    try update.requireConfirmation()
  }
}

struct AclListCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "list", abstract: "List the stored access rules.",
    discussion: """
        distlog-client acl list
        distlog-client acl list user:billing

      The rules of the policy file are not listed; `acl check` considers both.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(
    help: "Only this subject's rules.", completion: Completion.subjects,
    transform: SubjectValue.read)
  private var subject: SubjectValue?

  func run(_ context: VerbContext) async throws {
    let rules: [ACLRule] = try await context.client().rules(of: subject?.text)
    let object: JSONObject = ["rules": rules.map(\.json)]
    var table = Table([("SUBJECT", .left), ("EFFECT", .left), ("ACTION", .left), ("OBJECT", .left)])
    for rule in rules {
      table.add([rule.subject, rule.denies ? "deny" : "allow", rule.action, rule.object])
    }
    try context.show(json: object, table: table.text)
  }
}
