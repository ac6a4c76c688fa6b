internal import Metrics
internal import Glibc
internal import GRPCWire
internal import LogAPI
internal import NIOCore
internal import NIOPosix
internal import RPC
internal import TLS

/// The server that receives the load, and the processes whose resource usage is measured.
struct Target: Sendable {
  var host: String
  var port: Int
  /// Process ids of all servers of the cluster, the leader first.
  var processes: [Int32]
}

/// Runs a `Load` on its channel's event loop, for use from async functions.
struct RunningLoad: Sendable {
  let channel: RPCChannel
  private let bound: NIOLoopBound<any Load>

  init(_ channel: RPCChannel, _ make: @escaping @Sendable (RPCChannel) -> any Load) async throws {
    self.channel = channel
    bound = try await channel.eventLoop.submit {
      NIOLoopBound(make(channel), eventLoop: channel.eventLoop)
    }.get()
  }

  func start() async throws {
    try await channel.eventLoop.submit { bound.value.start() }.get()
  }

  func beginMeasuring() async throws {
    try await channel.eventLoop.submit { bound.value.tally.beginMeasuring() }.get()
  }

  func tally() async throws -> Tally {
    try await channel.eventLoop.submit { bound.value.tally }.get()
  }

  /// Stops the load and waits until all requests have a response.
  func stop() async throws {
    let done = channel.eventLoop.makePromise(of: Void.self)
    channel.eventLoop.execute { bound.value.stop { done.succeed() } }
    try await done.futureResult.get()
  }
}

/// Runs loads against a server, measures them and verifies the written records.
struct Bench: Sendable {
  var server: Target
  var tls: TLSContext
  var loops: MultiThreadedEventLoopGroup
  /// A folder on the server's data disk, to measure write+fdatasync alone; nil to skip that measurement.
  var folder: String?
  /// Duration of each measurement, in seconds, without the warm-up.
  var seconds: Double
  var warmUp: Double
  /// `RecordBytes.logs` for `produce` and `consumeRepeatedly`: 0 for the default log, 1 for a named one.
  var logs = 0

  func channel(to target: Target) -> RPCChannel {
    let configuration = RPCChannelConfiguration(
      host: target.host, port: target.port, serverName: "localhost", tls: tls)
    return RPCChannel(configuration, on: loops.next())
  }

  /// Results of a load that ran for a fixed time.
  struct Outcome {
    /// Counts and latencies exclude the warm-up; offsets and checksums include it.
    var tally: Tally
    var usage: Usage
  }

  /// Runs one load on each of `connections` channels and measures them after the warm-up.
  func run(
    on target: Target, connections: Int,
    _ make: @escaping @Sendable (_ connection: Int, RPCChannel) -> any Load
  ) async throws -> Outcome {
    var loads: [RunningLoad] = []
    for index in 0..<connections {
      let channel = channel(to: target)
      try await channel.connect()
      loads.append(try await RunningLoad(channel) { make(index, $0) })
    }
    for load in loads { try await load.start() }
    try await Task.sleep(for: .seconds(warmUp))
    for load in loads { try await load.beginMeasuring() }
    let stopwatch = Stopwatch(server: target.processes)
    try await Task.sleep(for: .seconds(seconds))
    var measured = Tally()
    for load in loads { measured.add(try await load.tally()) }
    let usage = stopwatch.usage()
    var whole = Tally()
    for load in loads {
      try await load.stop()
      whole.add(try await load.tally())
      await load.channel.close()
    }
    whole.records = measured.records
    whole.messages = measured.messages
    whole.latency = measured.latency
    return Outcome(tally: whole, usage: usage)
  }

  /// Reads the range of `request` once and measures the time.
  func consume(_ request: ConsumeLoad.Request, _ bytes: RecordBytes) async throws -> Outcome {
    let channel = channel(to: server)
    try await channel.connect()
    let load = try await RunningLoad(channel) {
      ConsumeLoad($0, request: request, bytes: bytes)
    }
    let stopwatch = Stopwatch(server: server.processes)
    try await load.start()
    try await load.stop()
    let usage = stopwatch.usage()
    let tally = try await load.tally()
    await channel.close()
    return Outcome(tally: tally, usage: usage)
  }

  /// Reads a range of the log repeatedly for `seconds`.
  func consumeRepeatedly(_ offsets: Range<UInt64>) async throws -> Row {
    let bytes = RecordBytes(valueBytes: 128, logs: logs)
    let request = ConsumeLoad.Request(offsets: offsets, maxRecords: 10_000, log: bytes.firstLog)
    var tally = Tally()
    var passes = 0
    let began = monotonicNow()
    let stopwatch = Stopwatch(server: server.processes)
    repeat {
      tally.add(try await consume(request, bytes).tally)
      passes += 1
    } while Double(monotonicNow() - began) < seconds * 1e9
    return Row(
      "consume in batches, one stream", tally, stopwatch.usage(), valueBytes: 128,
      verified: "\(passes) times \(offsets.count), in order, every byte")
  }

  /// Checks that the log holds each acknowledged record at its offset. Differences are added to the errors.
  func verify(_ outcome: inout Outcome, _ bytes: RecordBytes) async throws -> String {
    let offsets = outcome.tally.offsets
    guard offsets.count == Int(outcome.tally.pairs.count) else {
      outcome.tally.failed("\(outcome.tally.pairs.count) acknowledged in \(offsets.count) offsets")
      return "failed"
    }
    let found = try await consume(
      .init(offsets: offsets, maxRecords: 10_000, log: bytes.firstLog), bytes)
    outcome.tally.errors.merge(found.tally.errors, uniquingKeysWith: +)
    guard found.tally.pairs == outcome.tally.pairs else {
      outcome.tally.failed("the records in the log differ from the acknowledged ones")
      return "failed"
    }
    return "\(offsets.count) acknowledged = \(found.tally.pairs.count) in the log, sums equal"
  }
}

/// Measures the resources that servers and the load generator use after its creation.
struct Stopwatch {
  private let serverMeter: ProcessMeter
  private let clientMeter = ProcessMeter(processes: [getpid()])
  private let server: ProcessMeter.Reading
  private let client: ProcessMeter.Reading
  private let began: UInt64

  init(server processes: [Int32]) {
    serverMeter = ProcessMeter(processes: processes)
    server = serverMeter.read()
    client = clientMeter.read()
    began = monotonicNow()
  }

  func usage() -> Usage {
    let nanoseconds = monotonicNow() - began
    return Usage(
      nanoseconds: nanoseconds, server: (server, serverMeter.read()),
      client: (client, clientMeter.read()))
  }
}
