import AccessControl
import ArgumentParser
import ClientProgram
import DistlogClient

/// The flags that describe stored rules.
struct RuleOptions: ParsableArguments {
  @Option(help: ArgumentHelp("Read this log, and keep cursors in it.", valueName: "log"))
  var read: [String] = []

  @Option(help: ArgumentHelp("Write to this log, and create it.", valueName: "log"))
  var write: [String] = []

  @Option(
    help: ArgumentHelp("Use this consumer group.", valueName: "name"), completion: Completion.groups
  )
  var group: [String] = []

  @Option(
    help: ArgumentHelp("Take the jobs of this queue.", valueName: "queue"),
    completion: Completion.queues
  )
  var work: [String] = []

  @Option(help: ArgumentHelp("Use this transactional id.", valueName: "id"))
  var transaction: [String] = []

  @Flag(help: "Do everything, including changes of users and rules.")
  var admin: Bool = false

  @Option(
    help: "A single action, such as describe or cluster.read.", completion: .list(Grant.names))
  var action: [String] = []

  @Option(
    help: ArgumentHelp(
      "What --action is about. Actions on the cluster need none.", valueName: "object"))
  var on: [String] = []

  @Flag(help: "The rules deny. A denial wins over any permission.")
  var deny: Bool = false

  var isEmpty: Bool {
    !admin && [read, write, group, work, transaction, action].allSatisfy(\.isEmpty)
  }

  func validate() throws {
    guard on.isEmpty || !action.isEmpty else { throw ValidationError("--on needs --action.") }
    // Pairs, or each action on each object: a wrong guess would grant too much.
    guard action.count < 2 || on.count < 2 else {
      throw ValidationError("Repeat either --action or --on; use several commands for more.")
    }
    guard !deny || !isEmpty else {
      throw ValidationError("--deny needs a rule, such as --read LOG.")
    }
  }

  /// The rules, each once, and spelled as servers store them.
  func rules(of subject: String) throws -> [ACLRule] {
    var wanted: [(action: String, objects: [String])] = [
      ("read", read), ("write", write), ("group", group), ("work", work),
      ("transaction", transaction),
    ].filter { !$1.isEmpty }
    wanted += action.map { ($0, on) }
    if admin { wanted.append(("admin", [])) }
    var seen: Set<ACLRule> = []
    return try wanted.flatMap { action, objects in
      try Self.checked(objects, of: action).map { ACLRule(subject, action, on: $0, denies: deny) }
    }.filter { seen.insert($0).inserted }
  }

  private static func checked(_ objects: [String], of action: String) throws -> [String] {
    guard let grant = Grant(action) else {
      throw ProgramFailure.usage(
        "there is no action \(action.debugDescription)",
        hint: Nearest.name(to: action, among: Grant.names).map { "did you mean \"\($0)\"?" }
          ?? "the actions are \(Grant.names.joined(separator: ", "))")
    }
    if grant.objects == .cluster {
      guard objects.allSatisfy({ $0 == "*" }) else {
        throw ProgramFailure.usage(
          "\(action) is about the whole cluster", hint: "name it in a command without --on")
      }
      return ["*"]
    }
    guard !objects.isEmpty else {
      throw ProgramFailure.usage(
        "--action \(action) needs --on", hint: "give a name, a prefix with a star, or '*'")
    }
    return try objects.map { (object: String) -> String in
      do throws(ObjectPattern.Invalid) {
        return try ObjectPattern(object, isEscaped: grant.objects == .escaped).text
      } catch { throw ProgramFailure.usage("\(action): \(error.reason)", hint: error.remedy) }
    }
  }
}
