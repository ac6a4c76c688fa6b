internal import ArgumentParser

/// `distlog-bench node`: runs all benchmarks against one running server, an echo server and the disk alone.
struct NodeBench: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "node",
    abstract: "Measure a running distlogd. Fills its log, so use a server set up for this test.")

  @OptionGroup var measured: MeasuredServer
  @Option(
    help: "Address of an echo server, host:port. Adds the benchmarks of that, and of the tail.")
  var echo: String?
  @Option(help: "Process id of the echo server.") var echoPid: [Int32] = []
  @Option(help: "Folder on the server's data disk, to test write+fdatasync.") var folder: String
  @Option(help: "Run only the produce benchmarks with this in the name.") var only: String?

  func run() async throws {
    let echo = try echo.map { try Target($0, processes: echoPid) }
    try await measured.report(folder: folder) { bench, cores, progress in
      let suite = Suite(bench: bench, echo: echo, cores: cores, progress: progress)
      if let only { return try await suite.run(only: only) }
      return try await suite.run()
    }
  }
}
