import ArgumentParser
import ClientProgram
import DistlogClient
import JSON
import LogAPI

extension JobDescription.List: ArgumentValue {
  static let forms: String = "dead, running or retrying"

  static func parse(_ text: String) -> Self? { Self(rawValue: text) }
}

/// The job that a command is about.
struct JobArgument: ParsableArguments {
  @Argument(
    help: ArgumentHelp("The queue's name.", valueName: "name"), completion: Completion.queues)
  var queue: String

  @Argument(help: "The job's id.")
  var id: String?

  @Option(help: "Instead of an id: the job's offset.")
  var offset: UInt64?

  /// Not checked in `validate`, whose error would hide that of a misspelled flag.
  func name() throws(ProgramFailure) -> JobDescription.Name {
    switch (id, offset) {
    case (let id?, nil): .id(id)
    case (nil, let offset?): .offset(offset)
    default: throw .usage("Give either an id or --offset.")
    }
  }
}

struct QueueJobCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "job", abstract: "Show what became of a job, with its attempts and last error.",
    discussion: """
        distlog-client queue job emails welcome-17
        distlog-client queue job emails --offset 42

      A queue knows how a job has ended only if it has an id, and only for the time of --id-window.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @OptionGroup var target: JobArgument

  func run(_ context: VerbContext) async throws {
    let name: JobDescription.Name = try target.name()
    let job: JobDescription = try await context.client().describeJob(name, in: target.queue)
    let json: JSONObject = try job.json()
    try context.show(json: json, table: job.table)
  }
}

struct QueueJobsCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "jobs", abstract: "List the dead, running, retrying or upcoming jobs of a queue.",
    discussion: """
        distlog-client queue jobs emails
        distlog-client queue jobs emails --state retrying -n 1000
        distlog-client queue jobs emails --error 'user # not found'

      `distlog-client cat emails` prints all unfinished jobs, and takes none.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The queue's name.", completion: Completion.queues)
  var name: String

  @Option(
    help: "Which jobs to list: \(JobDescription.List.forms). (default: dead)",
    completion: .list(JobDescription.List.allCases.map(\.rawValue)),
    transform: JobDescription.List.read)
  var state: JobDescription.List?

  @Option(
    help: ArgumentHelp(
      "Only those of this line of `queue errors`, or else those whose error has this text.",
      valueName: "text"))
  var error: String?

  @Flag(help: "List the next delayed and retrying jobs by due time, at most 100.")
  var upcoming: Bool = false

  @Option(help: ArgumentHelp("Begin at this offset.", valueName: "offset"))
  var from: UInt64 = 0

  @Option(name: .short, help: ArgumentHelp("List at most this many jobs.", valueName: "n"))
  var number: Int = 100

  func validate() throws { try validateCount(number, of: "-n", upTo: 100_000) }

  func run(_ context: VerbContext) async throws {
    guard !upcoming || state == nil && error == nil && from == 0 else {
      throw ProgramFailure.usage("--upcoming cannot be combined with --state, --error or --from.")
    }
    let client: DistlogClient = try context.client()
    let state: JobDescription.List = upcoming ? .retrying : state ?? .dead
    let found: [JobDescription] =
      try await upcoming
      ? client.upcomingJobs(in: name, limit: number)
      : client.jobs(state, in: name, withError: error, from: from, limit: number + 1)
    let jobs: [JobDescription] = Array(found.prefix(number))
    let next: UInt64? = found.dropFirst(number).first?.offset
    let json: JSONObject = ["jobs": try jobs.map { try $0.json() }, "nextOffset": next]
    try context.show(json: json, table: JobDescription.table(of: jobs, in: state))
    if let next { context.notes.prompt("There are more: use --from \(next).") }
  }
}

struct QueueErrorsCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "errors", abstract: "Count the dead and retrying jobs of a queue by their errors.",
    discussion: """
        distlog-client queue errors emails

      It shows each error's first line, with # for numbers. `queue jobs`, `retry`, `redrive` and `discard` take a line as --error.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The queue's name.", completion: Completion.queues)
  var name: String

  @Option(name: .short, help: ArgumentHelp("List at most this many errors.", valueName: "n"))
  var number: Int = 20

  func validate() throws { try validateCount(number, of: "-n", upTo: 100_000) }

  func run(_ context: VerbContext) async throws {
    let all: [JobErrorSummary] = try await context.client().jobErrors(in: name)
    var table = Table([("DEAD", .right), ("RETRYING", .right), ("ERROR", .left)])
    var rows: [JSONObject] = []
    for each in all.prefix(number) {
      table.add([DecimalText.grouped(each.dead), DecimalText.grouped(each.retrying), each.line])
      rows.append([
        "line": each.line, "dead": each.dead, "retrying": each.retrying,
        "exampleOffset": each.exampleOffset,
      ])
    }
    try context.show(json: ["errors": rows, "more": all.count > number], table: table.text)
    if all.count > number { context.notes.prompt("There are more: use -n \(all.count).") }
  }
}

struct QueueCancelCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "cancel", abstract: "Remove an unfinished job, and free its id.",
    discussion: """
        distlog-client queue cancel emails welcome-17 --yes

      If the job is running, its outputs are not stored. The id of a discarded job becomes free, too. Exits with 12 if the job has ended otherwise.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @OptionGroup var target: JobArgument
  @OptionGroup var confirmation: Confirmation

  func run(_ context: VerbContext) async throws {
    var name: JobDescription.Name = try target.name()
    let client: DistlogClient = try context.client()
    let goesOn: Bool = try await confirmation.permits(context) {
      let job: JobDescription = try await client.describeJob(name, in: target.queue)
      let json: JSONObject = try job.json()
      if job.state == .discarded {
        return Confirmation.Effect(
          text: "free the id of \(job.title), which is discarded", json: json)
      }
      guard job.record != nil else { return Confirmation.Effect(state: job.sentence, json: json) }
      // Another job may get the id while the prompt waits.
      name = .offset(job.offset)
      return Confirmation.Effect(
        text: "cancel \(job.title), which is \(job.state.rawValue)", json: json)
    }
    guard goesOn else { return }
    let job: JobDescription = try await client.cancelJob(name, in: target.queue)
    let json: JSONObject = try job.json()
    let hasEndedOtherwise: Bool = job.state != .cancelled
    let prefix: String = hasEndedOtherwise ? "nothing was cancelled: " : ""
    try context.show(json: json, table: prefix + job.sentence + "\n")
    if hasEndedOtherwise { throw ProgramFailure.alreadyReported(.precondition) }
  }
}
