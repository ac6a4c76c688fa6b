import ArgumentParser
import ClientProgram
import DistlogClient
import JSON
import Metrics

struct BenchProduceCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "produce",
    abstract: "Write records, measure their acknowledgements, and read them back.",
    discussion: """
        distlog-client bench produce
        distlog-client bench produce --records 200k --size 1KiB
        distlog-client bench produce --rate 10k --duration 1m -o json

      The records stay in the log and reach its consumers.

      Without --rate, each client sends as fast as it is acknowledged (closed loop): this finds the highest rate. With --rate, \
      requests are due at constant intervals (open loop), and latency counts from that time, so that a stall shows in every \
      request that it delays. If the cluster does not keep up, the result has a line `behind` (in JSON: backlogRecords), \
      and the exit code is still 0. Percentiles are at most 1 % too high. Ctrl-C ends the run early, and prints the result so far.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions
  @OptionGroup var written: BenchRecordOptions

  @Option(help: ArgumentHelp("Producers, each with its own connection.", valueName: "n"))
  var clients = 4

  @Option(
    help: ArgumentHelp(
      "Stop after this many records of all clients, such as 200k.", valueName: "n"),
    transform: CountValue.read)
  var records: CountValue?

  @Option(
    help: ArgumentHelp(
      "Stop after this time. (default: 10s without --records)", valueName: "duration"),
    transform: DurationValue.read)
  var duration: DurationValue?

  @Option(
    help: ArgumentHelp(
      "Records per request. (default: 100; fewer if they are large, or --rate is below 100k)",
      valueName: "n"))
  var batch: Int?

  @Option(help: ArgumentHelp("Unacknowledged requests of a client, up to 64.", valueName: "n"))
  var inFlight = 8

  @Option(
    help: ArgumentHelp("Records per second of all clients, such as 10k.", valueName: "n"),
    transform: CountValue.read)
  var rate: CountValue?

  @Option(
    help: ArgumentHelp(
      "Time before the run that is not measured. (default: 2s; none with --records)",
      valueName: "duration"), transform: DurationValue.read)
  var warmup: DurationValue?

  @Flag(help: "Do not read the records back, which needs the right to consume.")
  var noVerify = false

  func validate() throws {
    try validateCount(clients, of: "--clients", upTo: BenchValue.maxClients)
    guard (1...10_000).contains(batch ?? 1) else {
      throw ValidationError("--batch must be 1 to 10000, the maximum of a request.")
    }
    try validateCount(inFlight, of: "--in-flight", upTo: 64)
    guard duration?.duration != .zero else { throw ValidationError("--duration must be above 0.") }
  }

  func run(_ context: VerbContext) async throws {
    var load = try written.load(context)
    load.records = records?.count
    load.duration = duration?.duration ?? (records == nil ? .seconds(10) : nil)
    load.warmUp = warmup?.duration ?? (records == nil ? .seconds(2) : .zero)
    load.rate = rate.map { Double($0.count) }
    load.inFlight = inFlight
    try load.setBatch(batch)
    let bench = try await context.start(load, clients: clients, verifies: !noVerify)
    var result = await context.notes.showing({ bench.progress }) { await bench.run() }
    if !noVerify { await context.verify(bench, &result) }
    try context.show(result)
  }
}

struct BenchConsumeCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "consume",
    abstract: "Read the log, and measure the rate, or the delay of new records.",
    discussion: """
        distlog-client bench consume
        distlog-client bench consume --clients 4 --from tail:1000000
        distlog-client bench consume --follow --duration 30s

      Each client reads all records. Offsets must have no gaps; records of `bench produce` must also be intact and in order.

      With --follow, latency is the time from a record's timestamp, which the leader sets, to its receipt. So the clocks of both \
      machines must agree. Ctrl-C ends the run, and prints the result so far.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Option(help: ArgumentHelp("The log to read. (DISTLOG_LOG)", valueName: "name"))
  var log: String?

  @Option(help: ArgumentHelp("Consumers, each with its own connection.", valueName: "n"))
  var clients = 1

  @Option(
    help: ArgumentHelp(
      "Where to start: \(StartPosition.forms). (default: earliest; with --follow: latest)",
      valueName: "position"), transform: StartPosition.read)
  var from: StartPosition?

  @Flag(name: [.short, .long], help: "Wait for new records instead of stopping at the log's end.")
  var follow = false

  @Option(
    help: ArgumentHelp("Stop each client after this many records, such as 200k.", valueName: "n"),
    transform: CountValue.read)
  var records: CountValue?

  @Option(
    help: ArgumentHelp("Stop after this time.", valueName: "duration"),
    transform: DurationValue.read)
  var duration: DurationValue?

  @Option(help: ArgumentHelp("Maximum records per response.", valueName: "n"))
  var batch = 10_000

  func validate() throws {
    try validateCount(clients, of: "--clients", upTo: BenchValue.maxClients)
    try validateCount(batch, of: "--batch", upTo: 10_000)
    guard duration?.duration != .zero else { throw ValidationError("--duration must be above 0.") }
  }

  func run(_ context: VerbContext) async throws {
    var options = ConsumeOptions(log: try context.log(log))
    let clients = try context.clients(clients)
    options.start = try await (from ?? (follow ? .next : .earliest)).resolved(
      by: clients[0], in: options.log)
    // Before the time counts: the end of --duration would hide that no server answers.
    try await clients[0].checkReading(options.log)
    if case .offset(let offset) = options.start, !follow {
      try await clients[0].checkStart(offset, in: options.log)
    }
    options.stop = follow ? .never : .end
    options.lost = .skip
    options.maxRecords = UInt32(batch)
    let bench = ConsumeBench(options, clients: clients, records: records?.count)
    let reading = Task { await bench.run() }
    Interrupt.shared.handle(reading.cancel)
    let timer = duration.map { limit in
      Task {
        try await Task.sleep(for: limit.duration)
        reading.cancel()
      }
    }
    let result = await context.notes.showing({ bench.progress }) { await reading.value }
    timer?.cancel()
    if result.records == 0, result.errors.isEmpty, result.latency.count == 0 {
      context.notes.warn(
        "there were no records to read; `distlog-client bench produce` writes some")
    }
    try context.show(result)
  }
}

struct BenchFailoverCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "failover",
    abstract: "Kill the leader of a local cluster under load, and measure how long writes stop.",
    discussion: """
        distlog-client bench failover
        distlog-client bench failover --kills 20 --yes -o json

      Writes at a constant rate, and ends the leader's process with SIGKILL. Reports the longest time without an \
      acknowledgement, and the records that were lost, duplicated or reordered. The records stay in the log.

      The servers must run on this machine, and all voters must be up. This command does not restart a killed server; \
      `distlogd dev` and systemd do. Before the next kill it waits up to 30 s for that.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions
  @OptionGroup var written: BenchRecordOptions

  @Option(help: ArgumentHelp("How often to kill the leader.", valueName: "n"))
  var kills = 1

  @Option(
    help: ArgumentHelp("Records per second, at least 100. (default: 1000)", valueName: "n"),
    transform: CountValue.read)
  var rate: CountValue?

  @OptionGroup var confirmation: Confirmation

  func validate() throws {
    try validateCount(kills, of: "--kills", upTo: 10_000)
    guard rate?.count ?? 100 >= 100 else {
      throw ValidationError(
        "--rate must be at least 100, or pauses between records look like stalls.")
    }
  }

  func run(_ context: VerbContext) async throws {
    var load = try written.load(context)
    load.rate = Double(rate?.count ?? 1000)
    load.inFlight = 64
    try load.setBatch(nil)
    let killer = LeaderKiller(try context.client())
    let target = try await killer.target()
    guard try await confirmation.permits(context, { effect(on: target) }) else { return }
    let bench = try await context.start(load, clients: 1, verifies: true)
    let killing = Task { [kills] in
      defer { bench.stop() }
      return await killer.kill(count: kills, during: bench) {
        if kills > 1 { context.notes.prompt("killed \($0.text)") }
      }
    }
    var result = await context.notes.showing({ bench.progress }) { await bench.run() }
    let (done, failure) = await killing.value
    result.kills = done
    await context.verify(bench, &result)
    try context.show(result)
    if let failure { throw failure }
  }

  private func effect(on target: LeaderKiller.Target) -> Confirmation.Effect {
    var effect = Confirmation.Effect()
    effect.text =
      "write records to the log and kill the leader, \(target.server) (process \(target.process))"
      + (kills > 1 ? ", and then the next \(kills - 1)" : "")
    effect.json.set("server", target.server)
    effect.json.set("process", target.process)
    effect.json.set("kills", kills)
    return effect
  }
}
