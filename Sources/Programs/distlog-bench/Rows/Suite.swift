internal import Metrics

/// Runs all benchmarks against a server. Their order matters, because consumers read what earlier producers wrote.
struct Suite: Sendable {
  let bench: Bench
  /// The same gRPC server without a log; nil to skip the benchmarks that are only references.
  let echo: Target?
  let cores: Int
  /// Maximum number of records that one consume benchmark reads.
  private let maxConsumed: UInt64 = 8_000_000
  /// Called with each row as soon as it is measured.
  let progress: @Sendable (Row) -> Void

  private static let deep = 8 * 4096

  func run() async throws -> [Row] {
    var rows: [Row] = []
    func add(_ row: Row) { rows.append(finished(row)) }
    // This benchmark is first, because the consumers need records of one size at the start of the log.
    var (row, outcome) = try await bench.produce(.pipelined)
    add(row)
    let written = outcome.tally.offsets
    try await consume(written.lowerBound..<min(written.upperBound, maxConsumed), add)
    for load in Self.otherProducers {
      (row, outcome) = try await bench.produce(load)
      add(row)
    }
    guard let echo else { return rows }
    for row in try await bench.tail(from: outcome.tally.offsets.upperBound) { add(row) }
    for load in [Self.echoStream, Self.echoUnary] { add(try await bench.echo(load, on: echo)) }
    return rows
  }

  /// Runs only the produce benchmarks whose name contains `part`.
  func run(only part: String) async throws -> [Row] {
    var rows: [Row] = []
    for load in [.pipelined] + Self.otherProducers where load.name.contains(part) {
      rows.append(finished(try await bench.produce(load).row))
    }
    return rows
  }

  private func finished(_ row: Row) -> Row {
    var row = row
    row.deriveBound(cores: cores)
    progress(row)
    return row
  }

  private static let echoStream = Bench.ProduceLoad(
    name: "echo: stream, 128 B, 8 connections", isStream: true, connections: 8, inFlight: deep)
  private static let echoUnary = Bench.ProduceLoad(
    name: "echo: unary, 128 B, 256 in flight", isStream: false, connections: 8, inFlight: 256)

  private static let otherProducers: [Bench.ProduceLoad] = [
    .init(
      name: "pipelined produce, 128 B, 1 connection", isStream: true, connections: 1,
      inFlight: deep),
    .init(
      name: "pipelined produce, 1 KiB, 8 connections", isStream: true, connections: 8,
      inFlight: deep, valueBytes: 1024),
    .callers256,
    .init(name: "produce, 128 B, 64 in flight", isStream: false, connections: 8, inFlight: 64),
    .init(name: "produce, 128 B, 1 in flight", isStream: false, connections: 1, inFlight: 1),
  ]

  private func consume(_ offsets: Range<UInt64>, _ add: (Row) -> Void) async throws {
    let bytes = RecordBytes(valueBytes: 128)
    let batches = try await bench.consume(.init(offsets: offsets, maxRecords: 10_000), bytes)
    let row = Row(
      "consume, batches, one stream", batches.tally, batches.usage, valueBytes: 128,
      verified: "\(batches.tally.pairs.count) of \(offsets.count), in order, every byte")
    add(row)
    let half = offsets.lowerBound..<(offsets.lowerBound + UInt64(offsets.count) / 2)
    let single = try await bench.consume(.init(offsets: half, maxRecords: 0), bytes)
    add(
      Row(
        "consume, one record a message, one stream", single.tally, single.usage, valueBytes: 128,
        verified: "\(single.tally.pairs.count) of \(half.count), in order, every byte"))
  }
}
