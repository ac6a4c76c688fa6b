import ArgumentParser
import ClientProgram
import DistlogClient
import JSON

struct ClusterCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "cluster", abstract: "Show, check and change the cluster.",
    discussion: "  distlog-client cluster status\n  distlog-client cluster health --wait",
    subcommands: [
      ClusterStatusCommand.self, ClusterHealthCommand.self, ClusterAddCommand.self,
      ClusterPromoteCommand.self, ClusterRemoveCommand.self, ClusterTransferCommand.self,
      ClusterUpgradeCommand.self, ClusterVerifyCommand.self,
    ])
}

struct ClusterStatusCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "status",
    abstract: "Show each server's role, offsets and lag.",
    discussion: """
        distlog-client cluster status
        distlog-client cluster status -o json

      START and END are offsets of the log "default"; LAG and RECORDS count the records of all logs.
      If writes have stopped, the first line says why, and the exit code is 10.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  func run(_ context: VerbContext) async throws {
    let view = try await ClusterView(context.client())
    try context.show(json: view.json, table: view.table)
    // Exit with code 10, but print no error: the status printed above already contains the reason.
    if view.stallReason != nil || view.status.state == "none" {
      throw ProgramFailure.alreadyReported(.unhealthy)
    }
  }
}

struct ClusterHealthCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "health",
    abstract: "Check that the cluster accepts writes and every server is up and up to date.",
    discussion: """
        distlog-client cluster health
        distlog-client cluster health --wait --timeout 1m
        distlog-client cluster health --wait --servers-only      between restarts

      Prints each problem. Exits 0 if there is none, 10 otherwise. A bucket that has no restore point, is behind or is not \
      owned is a problem, too. It stops no write, so with --wait or --servers-only it is only a warning.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Flag(help: "Wait until the cluster is healthy, at most --timeout (default: 10s).")
  var wait = false

  @Option(help: ArgumentHelp("Maximum lag of a server, in records.", valueName: "n"))
  var lag: UInt64 = 1000

  @Flag(help: "Require a bucket that takes uploads and has a restore point, also with --wait.")
  var bucket: Bool = false

  @Flag(
    help: "Only warn of the bucket, and of alarms that applications cause, such as a blocked group."
  )
  var serversOnly: Bool = false

  func run(_ context: VerbContext) async throws {
    let client = try context.client()
    let end = ContinuousClock.now + client.configuration.timeout
    var hasCheckedBucket: Bool = false
    while true {
      var problems: [String]
      var failure: DistlogError?
      do {
        var view = try await ClusterView(client)
        if view.status.bucket != nil, view.problems(lag: lag, serversOnly: serversOnly).isEmpty,
          !exchange(&hasCheckedBucket, with: true)
        {
          _ = try await client.checkBucket()
          view = try await ClusterView(client)
        }
        problems = view.problems(lag: lag, serversOnly: serversOnly)
        let needsBackup: Bool = bucket || !wait && !serversOnly
        if needsBackup { problems += view.alarms(of: .backup) }
        if let status = view.status.bucket {
          // The first failure of an upload is no problem yet, unless none has ever worked.
          if let problem = status.problem, bucket || needsBackup && status.restorePointIndex == 0 {
            problems.append(problem)
          }
          if let problem = status.problem, problems.isEmpty { context.notes.warn(problem) }
        } else if bucket {
          problems.append("the cluster has no bucket")
        }
        if problems.isEmpty, let warning = view.tooFewVoters { context.notes.warn(warning) }
        for warning in view.alarms(of: .application) where problems.isEmpty {
          context.notes.warn(warning)
        }
      } catch {
        failure = error
        problems = [error.message]
      }
      if problems.isEmpty {
        return try context.show(json: Self.json(problems), table: "healthy\n")
      }
      guard wait, failure.map(ExitCode.isRetryable) ?? true, ContinuousClock.now < end else {
        if let failure { throw failure }
        try context.show(
          json: Self.json(problems), table: problems.map { $0 + "\n" }.joined())
        throw ProgramFailure(
          .unhealthy, code: .unhealthy,
          "\(problems.count) problem\(problems.count == 1 ? "" : "s")")
      }
      guard (try? await Task.sleep(for: .milliseconds(100))) != nil else { return }
    }
  }

  private static func json(_ problems: [String]) -> JSONObject {
    ["healthy": problems.isEmpty, "problems": problems]
  }
}

struct ClusterAddCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "add", abstract: "Add a running server to the cluster.",
    discussion: """
        distlog-client cluster add node4 10.0.0.4:8400

      Start the server first, with --join. It joins as a learner and becomes a voter when it has caught up. For an \
      existing member, this command changes the address.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The server's node.id.")
  var id: String

  @Argument(help: "The server's address, host:port.")
  var address: String

  @Flag(help: "Keep the server a learner, without a vote.")
  var learner = false

  func validate() throws {
    do { _ = try ServerAddress(address) } catch { throw ValidationError("\(error)") }
  }

  func run(_ context: VerbContext) async throws {
    try await context.show(context.client().addServer(id, at: address, asLearner: learner))
  }
}

struct ClusterPromoteCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "promote", abstract: "Make a learner a voter.",
    discussion: "  distlog-client cluster promote node4")

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The server's node.id.", completion: Completion.servers)
  var id: String

  func run(_ context: VerbContext) async throws {
    try await context.show(context.client().promoteServer(id))
  }
}

struct ClusterRemoveCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "remove", abstract: "Remove a server from the cluster.",
    discussion: """
        distlog-client cluster remove node4
        distlog-client cluster remove node4 --yes      in a script

      Stop the server afterwards. It can be added again later, with its old data folder or an empty one.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The server's node.id.", completion: Completion.servers)
  var id: String

  @Flag(help: "Remove the server even if no majority of the remaining voters is up.")
  var force = false

  @OptionGroup var confirmation: Confirmation

  func run(_ context: VerbContext) async throws {
    do {
      let goesOn = try await confirmation.permits(context) {
        try await effect(context.client().servers())
      }
      guard goesOn else { return }
      try await context.show(context.client().removeServer(id, isForced: force))
    } catch {
      var failure = ProgramFailure(reporting: error)
      if let down = failure.metadata["down"], !down.isEmpty {
        failure.hint =
          "start or repair \(down.split(separator: ",").joined(separator: " and ")) first; --force removes the server anyway, and writes stop"
      }
      throw failure
    }
  }

  private func effect(_ list: ServerList) throws(ProgramFailure) -> Confirmation.Effect {
    guard let server = list.servers.first(where: { $0.id == id }) else {
      throw ProgramFailure(
        .failure, code: .serverNotFound, "\(id) is not a member of the cluster",
        hint: "`distlog-client servers` lists the members")
    }
    let voters = list.servers.filter { !$0.isLearner && $0.id != id }
    let left = voters.count
    let down = voters.filter { !$0.isReachable }.map(\.id)
    let removal = RemovalText.format(
      id, leads: server.isLeader, votersLeft: server.isLearner ? nil : left, down: down)
    if !force, !server.isLearner, RemovalText.stopsWrites(votersLeft: left, down: down.count) {
      var failure = ProgramFailure(
        .precondition, code: .quorumAtRisk,
        "without --force, the cluster refuses to remove \(removal)")
      failure.metadata["down"] = down.joined(separator: ",")
      throw failure
    }
    var effect = Confirmation.Effect()
    effect.text = "remove \(removal)"
    effect.json.set("removed", id)
    effect.json.set("role", server.role)
    effect.json.set("votersLeft", left)
    return effect
  }
}

struct ClusterTransferCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "transfer", abstract: "Transfer leadership to another server.",
    discussion: "  distlog-client cluster transfer node2")

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(
    help: "The new leader's node.id (default: the most up-to-date voter).",
    completion: Completion.servers)
  var id = ""

  func run(_ context: VerbContext) async throws {
    try await context.show(context.client().transferLeadership(to: id))
  }
}

struct ClusterUpgradeCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "upgrade", abstract: "Finish an upgrade: raise the feature level now.",
    discussion: """
        distlog-client cluster upgrade --dry-run      show which servers are upgraded
        distlog-client cluster upgrade --yes

      The feature level rises by itself when all servers have run the new version for 10 minutes. After that there is no way \
      back: older versions can neither join the cluster nor open its data folders.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @OptionGroup var confirmation: Confirmation

  func run(_ context: VerbContext) async throws {
    let view = try await ClusterView(context.client())
    let goesOn = try await confirmation.permits(context) {
      guard view.notUpgraded.isEmpty else {
        throw ProgramFailure(.unhealthy, code: .featureLevel, view.upgrade)
      }
      var effect = Confirmation.Effect()
      effect.state = view.upgrade
      if view.canUpgrade {
        effect.text = "raise the feature level; servers can then not go back to an earlier version"
      } else {
        effect.state? += ": there is nothing to upgrade"
      }
      effect.json.set("featureLevel", view.status.featureLevel)
      effect.json.set("canRise", view.canUpgrade)
      return effect
    }
    guard goesOn else { return }
    let status = try await context.client().finishUpgrade()
    guard status.featureLevel > view.status.featureLevel || view.notUpgraded.isEmpty else {
      throw ProgramFailure(.unhealthy, code: .featureLevel, view.upgrade)
    }
    try context.show(
      json: ["featureLevel": status.featureLevel], table: "feature level \(status.featureLevel)\n")
  }
}
