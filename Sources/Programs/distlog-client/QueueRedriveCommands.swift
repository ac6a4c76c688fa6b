import ArgumentParser
import ClientProgram
import DistlogClient
import JSON
import LogAPI

/// The dead jobs that `queue redrive` or `queue discard` is about.
struct DeadJobArguments: ParsableArguments {
  @Argument(help: "The queue's name.", completion: Completion.queues)
  var name: String

  @Argument(help: ArgumentHelp("Ids of dead jobs.", valueName: "id"))
  var ids: [String] = []

  @Option(help: "The offset of a dead job. Repeatable.")
  var offset: [UInt64] = []

  @Flag(help: "Take all dead jobs.")
  var all: Bool = false

  @OptionGroup var confirmation: Confirmation

  @MainActor
  func run(_ context: VerbContext, discards: Bool) async throws {
    let names: [JobDescription.Name] = ids.map { .id($0) } + offset.map { .offset($0) }
    guard all == names.isEmpty else {
      throw ProgramFailure.usage("Name the jobs by id or --offset, or give --all alone.")
    }
    let (client, outcome) = (try context.client(), discards ? "discarded" : "redriven")
    let chosen: [JobDescription.Name]? = all ? nil : names
    let goesOn: Bool = try await confirmation.permits(context) {
      let count: UInt64 = try await client.previewRedrive(chosen, in: name, discards: discards)
      return Confirmation.Effect(
        text: "\(discards ? "permanently discard" : "redrive") \(jobs(count))",
        json: [outcome: count])
    }
    guard goesOn else { return }
    let count: UInt64 =
      try await discards
      ? client.discardJobs(chosen, in: name) : client.redriveJobs(chosen, in: name)
    try context.show(json: [outcome: count], table: "\(outcome): \(jobs(count))\n")
  }

  private func jobs(_ count: UInt64) -> String {
    "\(DecimalText.grouped(count)) dead job\(count == 1 ? "" : "s") of the queue \(name)"
  }
}

struct QueueRedriveCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "redrive", abstract: "Give dead jobs a new set of attempts.",
    discussion: """
        distlog-client queue redrive emails --all
        distlog-client queue redrive emails welcome-17 --offset 42 --yes

      If one of the named jobs is not dead, nothing is done.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @OptionGroup var jobs: DeadJobArguments

  func run(_ context: VerbContext) async throws { try await jobs.run(context, discards: false) }
}

struct QueueDiscardCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "discard", abstract: "Remove dead jobs for good.",
    discussion: """
        distlog-client queue discard emails --all --dry-run
        distlog-client queue discard emails welcome-17 --yes

      If one of the named jobs is not dead, nothing is done.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @OptionGroup var jobs: DeadJobArguments

  func run(_ context: VerbContext) async throws { try await jobs.run(context, discards: true) }
}
