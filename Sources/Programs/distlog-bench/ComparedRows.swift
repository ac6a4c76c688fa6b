internal import ArgumentParser
internal import Foundation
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
  @Option(
    parsing: .upToNextOption,
    help:
      "Two named pipes. Each benchmark begins together with that of a run that has them in the other order."
  )
  var inStep: [String] = []

  func validate() throws {
    guard [0, 2].contains(inStep.count) else { throw ValidationError("--in-step needs two pipes") }
  }

  func run() async throws {
    let (logs, follower) = (named ? 1 : 0, try follower.map { try Target($0, processes: []) })
    // Opening a pipe for both directions does not wait for the other run.
    let tell = try inStep.first.map { try FileHandle(forUpdating: URL(fileURLWithPath: $0)) }
    let hear = try inStep.last.map { try FileHandle(forReadingFrom: URL(fileURLWithPath: $0)) }
    // Returns at once if the other run has ended.
    func waitForOther() throws {
      try tell?.write(contentsOf: [0])
      _ = try hear?.read(upToCount: 1)
    }
    try await measured.report(folder: nil) { bench, _, progress in
      var (bench, tail) = (bench, [Row]())
      bench.logs = logs
      if let follower {
        let end = try await bench.describe(RecordBytes(valueBytes: 128, logs: logs).firstLog)
        try waitForOther()
        tail = [try await bench.tail(from: end.endOffset, logs: logs, at: follower)[1]]
      }
      try waitForOther()
      let (pipelined, outcome) = try await bench.produce(.pipelined)
      progress(pipelined)
      try waitForOther()
      let consumed = try await bench.consumeRepeatedly(outcome.tally.offsets)
      progress(consumed)
      try waitForOther()
      let callers = try await bench.produce(.callers256).row
      progress(callers)
      return [pipelined, consumed, callers] + tail
    }
  }
}
