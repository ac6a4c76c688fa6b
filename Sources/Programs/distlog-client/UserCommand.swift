import AccessControl
import ArgumentParser
import ClientProgram
import DistlogClient
import JSON
import LogAPI

struct UserCommand: ParsableCommand {
  static let configuration: CommandConfiguration = .init(
    commandName: "user", abstract: "Manage users, who log in with a password.",
    discussion: """
        distlog-client user create billing --read orders > billing.password
        distlog-client consume --log orders --user billing --password-file billing.password

      Changes need the action `access`. They exit 10 if they are stored, but a server has not confirmed them.
      """,
    subcommands: [
      UserCreateCommand.self, UserListCommand.self, UserRotateCommand.self, UserDeleteCommand.self,
    ])
}

/// A user's name. Its subject, as `acl list` shows it, is accepted too.
private struct UserValue: ArgumentValue {
  static let forms: String = UserName.rule
  let text: String

  static func parse(_ text: String) -> UserValue? {
    let name: String = UserName.name(in: text) ?? text
    return UserName.isValid(name) ? UserValue(text: name) : nil
  }
}

struct UserCreateCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "create", abstract: "Create a user, and print its password.",
    discussion: """
        distlog-client user create billing > billing.password
        distlog-client user create mailer --read orders --group mailer --new-password-file chosen.txt

      Standard output has only the password. Rules are given as in `acl grant`, and stored in the same step.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "\(UserValue.forms)", transform: UserValue.read)
  private var name: UserValue

  @OptionGroup var password: NewPassword
  @OptionGroup var options: RuleOptions

  func run(_ context: VerbContext) async throws {
    let subject: String = UserName.prefix + name.text
    let rules: [ACLRule] = try options.rules(of: subject)
    func summary(_ update: AccessUpdate) -> String {
      update.isUserUnchanged
        ? "\(subject) exists already with this password; \(ACLRule.counted(update.granted)) added"
        : "\(subject) is created" + (rules.isEmpty ? "" : " with \(ACLRule.counted(rules.count))")
    }
    try await password.set(for: name.text, context, saying: summary) {
      try await $0.createUser(name.text, password: $1, granting: rules)
    }
  }
}

struct UserListCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "list", abstract: "List the users.", discussion: "  distlog-client user list")

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  func run(_ context: VerbContext) async throws {
    let users: [UserDescription] = try await context.client().users()
    var table = Table([
      ("NAME", .left), ("RULES", .right), ("PASSWORD SET", .left), ("OLD ONE UNTIL", .left),
      ("MECHANISMS", .left),
    ])
    func cell(_ time: UInt64) -> String { time == 0 ? "-" : CalendarTime.format(time) }
    for user in users {
      table.add([
        user.name, String(user.rules), cell(user.passwordSet), cell(user.oldPasswordEnd),
        user.mechanisms.joined(separator: ","),
      ])
    }
    try context.show(json: ["users": users.map(\.json)], table: table.text)
  }
}

struct UserRotateCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "rotate", abstract: "Replace a user's password, and print the new one.",
    discussion: """
        distlog-client user rotate billing --keep-old 1h > new.password

      Running clients read their password file again when it is replaced.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The user's name.", completion: Completion.users, transform: UserValue.read)
  private var name: UserValue

  @Option(
    help: ArgumentHelp(
      "How long the old password goes on working. (default: it ends now)", valueName: "duration"),
    transform: DurationValue.read)
  var keepOld: DurationValue?

  @OptionGroup var password: NewPassword

  func run(_ context: VerbContext) async throws {
    let kept: Duration = keepOld?.duration ?? .zero
    let old: String = kept > .zero ? "works for \(DurationText.exact(kept))" : "has ended"
    func summary(_ update: AccessUpdate) -> String {
      update.isUserUnchanged
        ? "user:\(name.text) has this password already; any earlier one \(old)\(kept > .zero ? " at most" : "")"
        : "user:\(name.text) has a new password, and the old one \(old)"
    }
    try await password.set(for: name.text, context, saying: summary) {
      try await $0.rotatePassword(of: name.text, to: $1, keepOld: kept)
    }
  }
}

struct UserDeleteCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "delete", abstract: "Delete a user with its stored rules, and end its calls.",
    discussion: "  distlog-client user delete billing")

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The user's name.", completion: Completion.users, transform: UserValue.read)
  private var name: UserValue

  @Flag(help: "Has no effect: this command does not ask for confirmation.")
  var yes: Bool = false

  func run(_ context: VerbContext) async throws {
    let update: AccessUpdate = try await context.client().deleteUser(name.text)
    var object: JSONObject = update.json
    object.set("deleted", name.text)
    let summary: String =
      update.isUserUnchanged
      ? "there is no user \(name.text); \(ACLRule.counted(update.revoked)) for its name removed"
      : "user:\(name.text) is deleted with its stored rules"
    try context.show(json: object, table: summary + "\n")
    try update.requireConfirmation()
  }
}

extension UserDescription {
  fileprivate var json: JSONObject {
    [
      "name": name, "rules": rules, "passwordSet": JSONTime(passwordSet),
      "oldPasswordEnd": JSONTime(oldPasswordEnd), "mechanisms": mechanisms,
    ]
  }
}
