import ArgumentParser
import ClientProgram
import DistlogClient

struct QueueWorkCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "work",
    abstract: "Run a command or call a web route for each job, until Ctrl-C or SIGTERM.",
    discussion: """
        distlog-client queue work emails --exec ./send --concurrency 8
        distlog-client queue work thumbnails --exec ./resize --batch 50 --frame json
        distlog-client queue work emails --post http://localhost:3000/jobs/email --concurrency 8

      The command gets the variables RECORD_LOG, RECORD_OFFSET, RECORD_JOB_ID, RECORD_KEY, RECORD_HEADER_<NAME> (empty unless \
      they are text), RECORD_HEADERS (JSON) and RECORD_ATTEMPT; for a batch, RECORD_COUNT. If it fails, or is killed at the \
      queue's processing limit, the job is retried after a pause. It can also put the job off, or make it dead at once:

        echo retry-after 30s > "$RECORD_OUTCOME"
        echo never-retry > "$RECORD_OUTCOME"

      The route gets the job's value as the body of a POST, with the headers Distlog-Log, Distlog-Offset, Distlog-Job-Id, \
      Distlog-Key, Distlog-Header-<name> (all percent-encoded) and Distlog-Attempt. A status of 2xx means handled. 429 or 503 \
      with Retry-After puts the job off, and the header Distlog-Outcome takes the words above. While the route cannot be \
      connected to, the worker takes no jobs.

      A signal lets the running jobs finish. A second one gives them back, and costs no job an attempt.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The queue's name.", completion: Completion.queues)
  var name: String

  @OptionGroup var command: ExecOptions
  @OptionGroup var route: PostOptions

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

  func validate() throws {
    try command.validate(frame: frame, format: format)
    guard
      route.post == nil
        || (command.exec == nil && command.batch == nil && frame == nil && format == nil)
    else {
      throw ValidationError("--post excludes --exec, --batch, --frame and --format.")
    }
  }

  func run(_ context: VerbContext) async throws {
    // Not in `validate`, whose error would hide that of a misspelled flag.
    guard command.exec != nil || route.post != nil else {
      throw ProgramFailure.usage(
        "Name the command with --exec, or the route with --post.",
        hint: "to see the jobs without taking them, use `distlog-client cat`")
    }
    let client: DistlogClient = try context.client()
    let route: JobRoute? = try route.open(client, notes: context.notes)
    var options = QueueWorker.Options()
    (options.name, options.lease) = (self.worker, lease?.duration ?? options.lease)
    options.gate = route?.gate
    let worker: QueueWorker = try client.queue(name, options)
    let writer: RecordWriter =
      try RecordWriter.chosen(frame, format) ?? .framing(context.isJSON ? .json : .lines)
    let run = QueueRun(worker, notes: context.notes)
    let concurrency: Int = command.concurrency ?? 1
    let work = Task {
      if let route { try await run.post(to: route, concurrency: concurrency) }
      guard let exec = command.exec else { return }
      try await run.execute(exec, concurrency: concurrency, batchSize: command.batch, with: writer)
    }
    try await command.supervise(work, context, posts: route != nil) {
      $0.map(worker.stop(timeout:)) ?? worker.stop()
    }
  }
}
