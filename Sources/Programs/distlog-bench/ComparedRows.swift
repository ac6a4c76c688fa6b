internal import ArgumentParser
internal import LogAPI

/// `distlog-bench compared-rows`: runs the three benchmarks whose results (rows of a report) `compare` uses.
struct ComparedRows: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "compared-rows",
    abstract: "Run the three benchmarks that `compare` uses.",
    discussion: "Fills the server's log, so use a server set up for this test.")

  @OptionGroup var measured: MeasuredServer
  @Flag(help: "Use a log that `named-logs` has created, instead of the default log.") var named =
    false
  @Option(help: "Address of a follower, host:port. Adds the time that a record takes to reach it.")
  var follower: String?

  func run() async throws {
    let (logs, follower) = (named ? 1 : 0, try follower.map { try Target($0, processes: []) })
    try await measured.report(folder: nil) { bench, _, progress in
      var (bench, tail) = (bench, [Row]())
      bench.logs = logs
      if let follower {
        let end = try await bench.describe(RecordBytes(valueBytes: 128, logs: logs).firstLog)
        tail = [try await bench.tail(from: end.endOffset, logs: logs, at: follower)[1]]
      }
      let (pipelined, outcome) = try await bench.produce(.pipelined)
      progress(pipelined)
      let consumed = try await bench.consumeRepeatedly(outcome.tally.offsets)
      progress(consumed)
      let callers = try await bench.produce(.callers256).row
      progress(callers)
      return [pipelined, consumed, callers] + tail
    }
  }
}
