import ArgumentParser
import ClientProgram
import DistlogClient
import JSON
import LogAPI

extension JobChange.State: ArgumentValue {
  static let forms: String = "ready, delayed, retrying, running or dead"

  static func parse(_ text: String) -> Self? { Self(rawValue: text) }
}

/// The jobs that `queue retry`, `queue redrive` or `queue discard` is about.
struct JobsArguments: ParsableArguments {
  @Argument(help: "The queue's name.", completion: Completion.queues)
  var name: String

  @Argument(help: ArgumentHelp("Ids of jobs.", valueName: "id"))
  var ids: [String] = []

  @Option(help: "The offset of a job. Repeatable.")
  var offset: [UInt64] = []

  @Flag(help: "Take all such jobs.")
  var all: Bool = false

  @Option(
    help: ArgumentHelp(
      "Take those of this line of `queue errors`, or else those whose error has this text.",
      valueName: "text"))
  var error: String?

  @OptionGroup var confirmation: Confirmation

  @MainActor
  func run(_ context: VerbContext, _ change: (JobChange.Jobs) -> JobChange) async throws {
    let names: [JobDescription.Name] = ids.map { .id($0) } + offset.map { .offset($0) }
    guard names.isEmpty == (all || error != nil) else {
      throw ProgramFailure.usage("Name the jobs by id or --offset, or give --all or --error.")
    }
    let jobs: JobChange.Jobs = error.map { .withError($0) } ?? (all ? .all : .named(names))
    try await change(jobs).run(in: name, byError: error != nil, confirmation, context)
  }
}

extension JobChange {
  private var words: (verb: String, outcome: String, state: String) {
    switch self {
    case .retry(.named): ("retry", "retried", "delayed")
    case .retry: ("retry", "retried", "retrying")
    case .redrive: ("redrive", "redriven", "dead")
    case .discard: ("discard", "discarded", "dead")
    case .purge(let state): ("purge", "purged", state?.rawValue ?? "unfinished")
    }
  }

  /// Names the likely reasons why no job was found.
  @MainActor
  private func advise(on queue: String, byError: Bool, _ context: VerbContext) {
    if byError {
      context.notes.prompt("hint: --error is case-sensitive; see `queue errors \(queue)`")
    }
    if case .retry = self { context.notes.prompt("hint: dead jobs need `queue redrive`") }
    if case .redrive = self { context.notes.prompt("hint: retrying jobs need `queue retry`") }
  }

  @MainActor
  fileprivate func run(
    in queue: String, byError: Bool = false, _ confirmation: Confirmation, _ context: VerbContext
  ) async throws {
    let client: DistlogClient = try context.client()
    let removes: Bool = ["discard", "purge"].contains(words.verb)
    func jobs(_ count: UInt64) -> String {
      "\(DecimalText.grouped(count)) \(words.state) job\(count == 1 ? "" : "s") of the queue \(queue)"
    }
    var count: UInt64 = 0
    var scope: String = ""
    func perform(dryRun: Bool) async throws {
      count = 0
      let title: String = dryRun ? "counted" : words.outcome
      try await context.notes.showing {
        "\(title): \(jobs(count))"
      } during: {
        // Jobs that are added, or change their state, while the prompt waits must not be changed unseen.
        scope = try await client.changeJobs(
          self, in: queue, dryRun: dryRun, scope: scope
        ) {
          @MainActor in count = $0
        }.scope
      }
    }
    let goesOn: Bool = try await confirmation.permits(context) {
      try await perform(dryRun: true)
      if count == 0 { advise(on: queue, byError: byError, context) }
      return Confirmation.Effect(
        text: "\(removes ? "permanently " : "")\(words.verb) \(jobs(count))",
        json: [words.outcome: count])
    }
    guard goesOn else { return }
    let asked: UInt64 = count
    do { if confirmation.yes || count > 0 { try await perform(dryRun: false) } } catch {
      if count > 0 { context.notes.warn("stopped after \(jobs(count)); run the command again") }
      throw error
    }
    try context.show(json: [words.outcome: count], table: "\(words.outcome): \(jobs(count))\n")
    if count < asked {
      context.notes.prompt(
        "The others have changed their state since the question, and were left alone.")
    }
    if confirmation.yes, count == 0 { advise(on: queue, byError: byError, context) }
  }
}

struct QueueRetryCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "retry", abstract: "Make retrying jobs due now. They keep their attempts.",
    discussion: """
        distlog-client queue retry emails --error 'Connection refused'
        distlog-client queue retry emails reminder-17 --yes

      By id or offset, it also takes a delayed job that has never run. For dead jobs, use `queue redrive`.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @OptionGroup var jobs: JobsArguments

  func run(_ context: VerbContext) async throws { try await jobs.run(context, JobChange.retry) }
}

struct QueuePurgeCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "purge",
    abstract: "Remove a queue's unfinished jobs for good, and free their ids.",
    discussion: """
        distlog-client queue purge emails --dry-run
        distlog-client queue purge emails --state ready --yes

      The outputs of running jobs are not stored, and their workers stop them if they can. "delayed" jobs have not run yet. Later jobs, workers, settings and schedules stay.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The queue's name.", completion: Completion.queues)
  var name: String

  @Option(
    help: "Only the jobs that are \(JobChange.State.forms).",
    completion: .list(JobChange.State.allCases.map(\.rawValue)), transform: JobChange.State.read)
  var state: JobChange.State?

  @OptionGroup var confirmation: Confirmation

  func run(_ context: VerbContext) async throws {
    try await JobChange.purge(state).run(in: name, confirmation, context)
  }
}

struct QueueRedriveCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "redrive", abstract: "Give dead jobs a new set of attempts.",
    discussion: """
        distlog-client queue redrive emails --all
        distlog-client queue redrive emails --error 'Connection refused'
        distlog-client queue redrive emails welcome-17 --offset 42 --yes

      If one of the named jobs is not dead, nothing is done.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @OptionGroup var jobs: JobsArguments

  func run(_ context: VerbContext) async throws { try await jobs.run(context, JobChange.redrive) }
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

  @OptionGroup var jobs: JobsArguments

  func run(_ context: VerbContext) async throws { try await jobs.run(context, JobChange.discard) }
}
