internal import ArgumentParser
internal import DistlogClient

/// What `queue work --post` is compared with.
struct LibraryWorker: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "library",
    abstract: "Run the Swift library's worker with an empty handler, until killed.")

  @OptionGroup var measured: MeasuredQueue
  @Option(help: "Number of jobs at a time.") var workers: Int = 64

  func run() async throws {
    let configuration = ClientConfiguration(
      servers: [try ServerAddress(measured.server)],
      tls: .init(ca: measured.ca, certificate: measured.cert, key: measured.key))
    try await DistlogClient(configuration).queue(measured.queue).run(concurrency: workers) { _ in }
  }
}
