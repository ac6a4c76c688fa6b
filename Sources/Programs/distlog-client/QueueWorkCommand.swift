import ArgumentParser
import ClientProgram
import DistlogClient

struct QueueWorkCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "work", abstract: "Run a command for each job, until Ctrl-C or SIGTERM.",
    discussion: """
        distlog-client queue work emails --exec ./send --concurrency 8
        distlog-client queue work thumbnails --exec ./resize --batch 50 --frame json

      The command gets the variables RECORD_LOG, RECORD_OFFSET, RECORD_JOB_ID, RECORD_KEY, RECORD_HEADER_<NAME> (empty unless \
      they are text), RECORD_HEADERS (JSON) and RECORD_ATTEMPT; for a batch, RECORD_COUNT. If it fails, or is killed at the \
      queue's processing limit, the job is retried after a pause. It can also put the job off, or make it dead at once:

        echo retry-after 30s > "$RECORD_OUTCOME"
        echo never-retry > "$RECORD_OUTCOME"

      A signal lets the running commands finish, and costs no job an attempt.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The queue's name.", completion: Completion.queues)
  var name: String

  @OptionGroup var command: ExecOptions

  @Option(help: "The format of a batch. (default: lines)")
  var frame: Framing?

  @Option(
    help: ArgumentHelp("The format of a batch, with the escapes of `consume`.", valueName: "format")
  )
  var format: String?

  @Option(
    help: ArgumentHelp(
      "How long this worker may be silent before its jobs run elsewhere, up to 50m. (default: 30s)",
      valueName: "duration"), transform: DurationValue.read)
  var lease: DurationValue?

  @Option(
    help: ArgumentHelp(
      "The name that `queue job` shows. (default: host and process id)", valueName: "name"))
  var worker: String?

  func validate() throws { try command.validate(frame: frame, format: format) }

  func run(_ context: VerbContext) async throws {
    // Not in `validate`, whose error would hide that of a misspelled flag.
    guard let exec = command.exec else {
      throw ProgramFailure.usage(
        "Name the command with --exec.",
        hint: "to see the jobs without taking them, use `distlog-client cat`")
    }
    var options = QueueWorker.Options()
    (options.name, options.lease) = (self.worker, lease?.duration ?? options.lease)
    options.onEvent = { [notes = context.notes] in notes.warnNow("\($0)") }
    let worker: QueueWorker = try context.client().queue(name, options)
    let writer: RecordWriter =
      try RecordWriter.chosen(frame, format) ?? .framing(context.isJSON ? .json : .lines)
    let work = Task {
      try await QueueRun(worker, notes: context.notes).execute(
        exec, concurrency: command.concurrency ?? 1, batchSize: command.batch, with: writer)
    }
    try await command.supervise(work, context) { $0.map(worker.stop(timeout:)) ?? worker.stop() }
  }
}
