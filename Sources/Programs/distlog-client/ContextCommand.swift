import ArgumentParser
import ClientProgram
import DistlogClient
import Foundation
import JSON

struct ContextCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "context",
    abstract: "Save connection flags under a name, and use them by default.",
    discussion: """
        distlog-client context save prod --servers a:8400,b:8400 --ca ca.pem --cert me.pem --key me-key.pem
        distlog-client context use prod

      Flags and environment variables take precedence over the context in use, so `save` and `use` fail while a variable \
      contradicts it. --context NAME or DISTLOG_CONTEXT selects one for a single command, whatever the other variables say.
      """,
    subcommands: [
      ContextSaveCommand.self, ContextListCommand.self, ContextUseCommand.self,
      ContextShowCommand.self, ContextDeleteCommand.self,
    ])
}

struct ContextSaveCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "save", abstract: "Save the given connection flags, and use them from now on.",
    discussion:
      "  distlog-client context save prod --servers a:8400,b:8400 --ca ca.pem --cert me.pem --key me-key.pem"
  )

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The context's name.", completion: Completion.contexts)
  var name: String

  func validate() throws {
    guard connection.context == nil else {
      throw ValidationError("`context save` saves flags and variables, not another --context.")
    }
  }

  func run(_ context: VerbContext) async throws {
    // Reports missing files and wrong values now, not at the first use.
    _ = try DistlogClient(connection.configuration(context.environment))
    let settings = try connection.settings(context.environment)
    try context.environment.requireEffect(ofContext: name, settings)
    if settings["USER"] != nil, settings["PASSWORD_FILE"] == nil {
      context.notes.warn(
        "the password is not saved: keep DISTLOG_PASSWORD set, or save a --password-file")
    }
    let contexts = try Contexts()
    try contexts.save(name, settings)
    try contexts.use(name)
    try context.show(context: name, settings, isCurrent: true)
  }
}

struct ContextListCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "list", abstract: "List the contexts. A star marks the one in use.",
    discussion: "  distlog-client context list")

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  func run(_ context: VerbContext) async throws {
    let contexts = try Contexts()
    let current: String? = context.environment.namedContext(connection.context) ?? contexts.current
    var object = JSONObject()
    object.set("current", current ?? "")
    let names = try contexts.names()
    object.set("contexts", names)
    let lines = names.map { ($0 == current ? "* " : "  ") + $0 + "\n" }
    try context.show(json: object, table: lines.joined())
  }
}

struct ContextUseCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "use", abstract: "Use a context from now on, or none.",
    discussion: "  distlog-client context use prod\n  distlog-client context use")

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The context's name.", completion: Completion.contexts)
  var name: String?

  func run(_ context: VerbContext) async throws {
    let contexts: Contexts = try Contexts()
    try context.environment.requireEffect(ofContext: name, name.map(contexts.read) ?? [:])
    try contexts.use(name)
    try context.show(
      json: ["current": name ?? ""], table: name.map { "using \($0)\n" } ?? "using no context\n")
  }
}

struct ContextShowCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "show", abstract: "Show the settings of a context.",
    discussion: "  distlog-client context show\n  distlog-client context show prod")

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The context's name. (default: the one in use)", completion: Completion.contexts)
  var name: String?

  func run(_ context: VerbContext) async throws {
    let contexts = try Contexts()
    let named: String? = context.environment.namedContext(connection.context)
    guard let shown = name ?? named ?? contexts.current else {
      throw ProgramFailure(
        .configuration, code: .noContext, "no context is in use",
        hint: "`distlog-client context use NAME` chooses one")
    }
    let settings: [String: String] = try contexts.read(shown)
    if name == nil, named == nil {
      try context.environment.requireEffect(ofContext: shown, settings)
    }
    try context.show(context: shown, settings, isCurrent: shown == named ?? contexts.current)
  }
}

struct ContextDeleteCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "delete", abstract: "Delete a context. Its certificate files stay.",
    discussion: "  distlog-client context delete prod")

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The context's name.", completion: Completion.contexts)
  var name: String

  func run(_ context: VerbContext) async throws {
    try Contexts().delete(name)
    try context.show(json: ["deleted": name], table: "the context \(name) is deleted\n")
  }
}

extension VerbContext {
  fileprivate func show(
    context name: String, _ settings: [String: String], isCurrent: Bool
  ) throws {
    var object = JSONObject()
    object.set("name", name)
    object.set("isCurrent", isCurrent)
    var table = Table([("SETTING", .left), ("VALUE", .left)])
    table.add(["context", name + (isCurrent ? " (in use)" : "")])
    for key in Contexts.keys {
      guard let value = settings[key] else { continue }
      object.set(key.lowercased(), value)
      table.add([key.lowercased(), value])
    }
    try show(json: object, table: table.text)
  }
}
