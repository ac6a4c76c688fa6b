import ArgumentParser
import ClientProgram
import CommitLog
import DistlogClient
import Foundation
import JSON
import LogAPI

struct BenchCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "bench",
    abstract: "Measure a cluster: rate and latency of writes and reads, and failover.",
    discussion: """
        distlog-client bench produce --duration 30s
        distlog-client bench consume --clients 2
        distlog-client bench failover --kills 5

      `produce` and `failover` write real records, which stay in the log and reach its consumers. Their values begin with \
      "bench-". Every record is checked; a command exits 10 if one is lost, duplicated, reordered or corrupt.
      """,
    subcommands: [BenchProduceCommand.self, BenchConsumeCommand.self, BenchFailoverCommand.self])
}

/// A number of records, such as 200k.
struct CountValue: ArgumentValue {
  static let forms = "a number from 1 to 1000G, such as 5000, 200k or 1.5M"
  let count: UInt64

  static func parse(_ text: String) -> CountValue? {
    let unit: Double? = text.last.flatMap { ["k": 1e3, "K": 1e3, "M": 1e6, "G": 1e9][$0] }
    guard let number = Double(text.dropLast(unit == nil ? 0 : 1)),
      case let count = (number * (unit ?? 1) * 1e3).rounded() / 1e3, (1...1e12).contains(count)
    else { return nil }
    return UInt64(exactly: count).map(CountValue.init)
  }
}

/// The flags that say what `bench produce` and `bench failover` write.
struct BenchRecordOptions: ParsableArguments {
  @Option(help: ArgumentHelp("The log to write to. (DISTLOG_LOG)", valueName: "name"))
  var log: String?

  @Option(
    help: ArgumentHelp(
      "Size of a value, at least 32 bytes; or a file, whose content follows a label of 32 bytes.",
      valueName: "size|file"))
  var size = "256"

  /// Leaves space for the other fields of a request.
  static let maxBytes = ProduceSettings.maxRequestBytes - (64 << 10)

  @MainActor
  func load(_ context: VerbContext) throws -> ProduceBench.Load {
    var load = ProduceBench.Load()
    load.log = try context.log(log)
    load.value = try value()
    return load
  }

  private func value() throws -> BenchValue {
    let limits = "a value must have 32 bytes to \(ByteCountText.format(UInt64(Self.maxBytes)))"
    if let bytes = ByteCountText.parse(size) {
      guard (UInt64(BenchValue.labelBytes)...UInt64(Self.maxBytes)).contains(bytes) else {
        throw ProgramFailure.usage("--size \(size): \(limits)")
      }
      return BenchValue(size: Int(bytes))
    }
    guard let file = FileHandle(forReadingAtPath: size),
      let content = try? file.read(upToCount: Self.maxBytes) ?? Data()
    else {
      throw ProgramFailure.usage(
        "--size \(size) is neither a size nor a file that can be read",
        hint: "sizes are written as 256, 1KiB or 1MiB")
    }
    guard content.count + BenchValue.labelBytes <= Self.maxBytes else {
      throw ProgramFailure.usage("\(size) is too large: \(limits)")
    }
    return BenchValue(payload: Array(content))
  }
}

extension ProduceBench.Load {
  /// Sets the records per request. If `wanted` is nil: 100, but not more than a megabyte, or than are due in a millisecond.
  mutating func setBatch(_ wanted: Int?) throws(ProgramFailure) {
    let size = value.bytes.count + 8
    batch = wanted ?? max(1, min(100, (1 << 20) / size, Int(min(100, (rate ?? 1e6) / 1000))))
    let most = max(1, BenchRecordOptions.maxBytes / size)
    guard batch <= most else {
      throw ProgramFailure.usage(
        "\(batch) records of this size do not fit into a request of 4 MiB",
        hint: "use --batch \(most) or less")
    }
  }
}

extension DistlogClient {
  /// Throws if the log cannot be read.
  func checkReading(_ log: String) async throws(DistlogError) {
    var options = ConsumeOptions(log: log)
    (options.start, options.stop) = (.next, .offset(0))
    for try await _ in consume(options).batches {}
  }
}

extension VerbContext {
  /// Clients with a connection each. Only the first one warns.
  func clients(_ count: Int) throws -> [DistlogClient] {
    OpenFiles.raiseLimit()
    var configuration = try connection.configuration(settings)
    configuration.onWarning = { _ in }
    return [try client()] + (try (1..<count).map { _ in try DistlogClient(configuration) })
  }

  /// Connects the clients of a load. Fails now, not after the run, if its records could not be read back.
  func start(_ load: ProduceBench.Load, clients count: Int, verifies: Bool) async throws
    -> ProduceBench
  {
    let clients = try clients(count)
    if verifies { try await clients[0].checkReading(load.log) }
    let bench = try await ProduceBench(load, clients: clients)
    Interrupt.shared.handle(bench.stop)
    return bench
  }

  /// Adds the verification to the result of a run.
  func verify(_ bench: ProduceBench, _ result: inout BenchResult) async {
    do {
      result.verification = try await notes.showing({ "verifying" }) {
        () throws(DistlogError) in try await bench.verify()
      }
    } catch {
      result.readBackError = error
    }
  }

  /// Prints the result. Throws if it has faults or errors.
  func show(_ result: BenchResult) throws {
    if result.records + result.warmUpRecords > 0 || result.errors.isEmpty {
      try show(json: result.json, table: result.text)
    }
    try result.check()
  }
}
