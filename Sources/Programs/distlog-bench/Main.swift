import ArgumentParser

/// Benchmarks of distlog servers, of the storage engine and of the disk.
@main
struct DistlogBench: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "distlog-bench",
    abstract: "Measure servers, the storage engine and the disk, or compare two builds.",
    subcommands: [
      NodeBench.self, ComparedRows.self, Compare.self, NamedLogsBench.self,
      EchoServer.self, GroupLoad.self, QueueBench.self,
    ])
}
