import AccessControl
import ArgumentParser
import ClientProgram
import DistlogClient
import JSON

struct AclCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "acl", abstract: "Grant, revoke and check access, and show who you are.",
    discussion:
      "  distlog-client acl grant user:billing --read orders\n  distlog-client acl whoami\n  distlog-client acl check produce orders",
    subcommands: [
      AclGrantCommand.self, AclRevokeCommand.self, AclListCommand.self, AclWhoAmICommand.self,
      AclCheckCommand.self,
    ])
}

struct AclWhoAmICommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "whoami", abstract: "Show your name and groups in the access rules.",
    discussion: """
        distlog-client acl whoami

      The name comes from your user or access token, or else from your certificate.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  func run(_ context: VerbContext) async throws {
    let identity = try await context.client().whoAmI()
    try context.show(json: identity.json, table: identity.table)
  }
}

struct AclCheckCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "check", abstract: "Check whether the access rules allow an action, and why.",
    usage: "distlog-client acl check [<subject>] <action> [<log>]",
    discussion: """
        distlog-client acl check produce               may I write?
        distlog-client acl check produce orders        may I write to the log orders?
        distlog-client acl check alice cluster.admin   may alice change the cluster?
        distlog-client acl check alice consume orders  may alice read orders?

      Prints the rule that decides. Exits 0 if the action is allowed, 10 if it is denied. To ask about another subject, \
      you need the action cluster.read.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(
    help: ArgumentHelp(
      "One of \(AccessQuestion.actions.joined(separator: ", ")). Before it, a subject of the access rules (default:"
        + " yourself); after it, a log (default: \"default\").", valueName: "action"),
    completion: .list(AccessQuestion.actions))
  var words: [String]

  func run(_ context: VerbContext) async throws {
    let question = try AccessQuestion(words)
    let client: DistlogClient = try context.client()
    let decision = try await client.checkAccess(
      question.action, to: question.log, by: Self.subject(meantBy: question.subject, client))
    try context.show(json: decision.json, table: decision.text + "\n")
    // Print no error: the decision printed above is the answer.
    if !decision.isAllowed { throw ProgramFailure.alreadyReported(.unhealthy) }
  }

  /// The exact subject. A plain name must not be taken for a certificate, and denied, while the user of that name is allowed.
  private static func subject(meantBy name: String, _ client: DistlogClient) async throws -> String
  {
    if let certificate = LooseName.certificate(in: name) { return certificate }
    let user: String = LooseName.respelt(name) ?? UserName.prefix + name
    guard !name.isEmpty, !UserName.isReserved(name), UserName.name(in: user) != nil,
      (try? await client.rules(of: user, warns: false))?.isEmpty == false
    else { return name }
    throw ProgramFailure.usage(
      "\(name.debugDescription) is ambiguous",
      hint: "write \(user) or \(LooseName.certificatePrefix)\(name)")
  }
}
