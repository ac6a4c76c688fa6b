internal import ArgumentParser
internal import Foundation
internal import LogAPI
import Metrics
internal import Protobuf
internal import RPC

/// `distlog-bench named-logs`: measures a cluster with many named logs.
struct NamedLogsBench: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "named-logs", abstract: "Measure a cluster with many named logs.",
    discussion: "Creates and fills logs, so use new servers set up for this test.")

  @OptionGroup var measured: MeasuredServer
  @Option(help: "The leader's data folder, which is dropped from the page cache for cold reads.")
  var data: String
  @Option(help: "Number of logs.") var logs = 100_000
  @Option(help: "Number of logs that are written in turn.") var inTurn = 10_000
  @Option(help: "Seconds for which they are written.") var inTurnSeconds = 40.0
  @Flag(help: "Only create the logs and write to all of them.") var onlyFill = false

  func validate() throws {
    guard 5 <= inTurn, inTurn <= logs, logs <= 1_000_000 else {
      throw ValidationError("--in-turn must be at least 5, and --logs from --in-turn to 1,000,000")
    }
  }

  func run() async throws {
    try await measured.report(folder: nil) { bench, _, progress in
      if onlyFill { return [try await bench.create(logs), try await bench.produceInTurn(logs)] }
      var rows: [Row] = []
      func add(_ row: Row, as name: String? = nil) {
        var row = row
        row.name = name ?? row.name
        progress(row)
        rows.append(row)
      }
      // The first load makes the servers allocate their buffers.
      add(try await bench.produce(.pipelined).row, as: "pipelined, the default log alone")
      let empty = try await bench.residentWhenIdle()
      add(try await bench.create(logs))
      add(try await bench.list())
      add(try await bench.produceInTurn(logs))
      let full = try await bench.residentWhenIdle()
      print(
        "resident memory of an idle server: \(empty >> 10) KiB, then \(full >> 10) KiB: \((full - empty) / logs) bytes a log"
      )
      var longer = bench
      longer.seconds = inTurnSeconds
      add(try await longer.produceInTurn(inTurn))
      for (name, row) in try await bench.readBack(inTurn, data: data) {
        add(row, as: "one of those logs read back, \(name)")
      }
      return rows
    }
  }
}

extension Bench {
  func describe(_ log: String) async throws -> LogInfo {
    var request = DescribeLogRequest()
    request.name = log
    let channel = channel(to: server)
    let info = try await channel.unary(LogMethod.describeLog.path, request.serialized())
    await channel.close()
    return try LogInfo(serialized: info)
  }

  /// The mean resident memory of the servers, once they have returned what they have freed, which takes them up to 8 s.
  fileprivate func residentWhenIdle() async throws -> Int {
    try await Task.sleep(for: .seconds(10))
    return Int(ProcessMeter(processes: server.processes).read().resident) / server.processes.count
  }

  fileprivate func create(_ logs: Int) async throws -> Row {
    let (channel, callers) = (channel(to: server), 128)
    let stopwatch = Stopwatch(server: server.processes)
    try await withThrowingDiscardingTaskGroup { group in
      for caller in 0..<callers {
        group.addTask {
          for log in stride(from: caller, to: logs, by: callers) {
            var request = CreateLogRequest()
            request.name = RecordBytes.name(of: log)
            _ = try await channel.unary(LogMethod.createLog.path, request.serialized())
          }
        }
      }
    }
    var tally = Tally()
    tally.records = UInt64(logs)
    let usage = stopwatch.usage()
    await channel.close()
    return Row(
      "logs created, \(callers) callers", tally, usage, valueBytes: 0,
      verified: "each call succeeded")
  }

  fileprivate func list() async throws -> Row {
    let channel = channel(to: server)
    try await channel.connect()
    let stopwatch = Stopwatch(server: server.processes)
    var tally = Tally()
    for thousand in 0..<100 {
      var request = ListLogsRequest()
      request.prefix = String(RecordBytes.name(of: 1_000 * thousand).dropLast(3))
      let began = monotonicNow()
      let page = try ListLogsResponse(
        serialized: await channel.unary(LogMethod.listLogs.path, request.serialized()))
      tally.latency.record(monotonicNow() - began)
      tally.records += UInt64(page.logs.count)
    }
    let usage = stopwatch.usage()
    await channel.close()
    return Row(
      "logs listed, 1,000 for each prefix", tally, usage, valueBytes: 0,
      verified: "\(tally.records) listed")
  }

  /// The number of records in all named logs.
  private func namedRecords() async throws -> UInt64 {
    let channel = channel(to: server)
    var (request, sum) = (ListLogsRequest(), UInt64(0))
    request.prefix = "log-"
    while true {
      let page = try ListLogsResponse(
        serialized: await channel.unary(LogMethod.listLogs.path, request.serialized()))
      sum += page.logs.reduce(0) { $0 + $1.endOffset }
      guard page.more, let last = page.logs.last else { break }
      request.after = last.name
    }
    await channel.close()
    return sum
  }

  private func pipeline(_ bytes: RecordBytes) async throws -> Outcome {
    try await run(
      .pipelined, bytes, on: server, answers: .produce, path: LogMethod.produceStream.path)
  }

  fileprivate func produceInTurn(_ logs: Int) async throws -> Row {
    let before = try await namedRecords()
    var outcome = try await pipeline(RecordBytes(valueBytes: 128, logs: logs))
    let (acknowledged, stored) = (outcome.tally.pairs.count, try await namedRecords() - before)
    if acknowledged != stored {
      outcome.tally.failed("the logs have not grown by the acknowledged records")
    }
    return Row(
      "pipelined, \(logs) logs in turn", outcome.tally, outcome.usage, valueBytes: 128,
      verified: "\(acknowledged) acknowledged, \(stored) in the logs")
  }

  /// Reads five logs, each without the page cache and then again. Returns the medians.
  fileprivate func readBack(_ logs: Int, data: String) async throws -> [(String, Row)] {
    var rows: [[Row]] = [[], []]
    for log in (0..<5).map({ RecordBytes.name(of: $0 * (logs / 5)) }) {
      let request = ConsumeLoad.Request(
        offsets: 0..<(try await describe(log).endOffset), maxRecords: 10_000, log: log)
      for name in try FileManager.default.subpathsOfDirectory(atPath: data)
      where name.hasSuffix(".store") {
        let file = open("\(data)/\(name)", O_RDONLY)
        posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED)
        close(file)
      }
      for pass in rows.indices {
        let read = try await consume(request, RecordBytes(valueBytes: 128))
        rows[pass].append(
          Row(
            "", read.tally, read.usage, valueBytes: 128,
            verified: "\(request.offsets.count) in order, every byte"))
      }
    }
    return zip(["cold", "warm"], rows).map { name, rows in
      (
        name,
        rows.first { $0.errorCount > 0 }
          ?? rows.sorted { $0.recordsPerSecond < $1.recordsPerSecond }[2]
      )
    }
  }
}
