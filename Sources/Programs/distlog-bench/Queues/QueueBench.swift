internal import ArgumentParser
internal import Foundation
internal import NIOCore
internal import NIOPosix
internal import RPC
internal import TLS

/// The loads of Benchmarks/loads/queue_rows.py. Each prints its figures as one JSON object.
struct QueueBench: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "queue", abstract: "Add jobs to a queue, handle them, or time their delivery.",
    subcommands: [AddJobs.self, HandleJobs.self, LibraryWorker.self, TimeDelivery.self])
}

/// Options for the queue to measure, and its server.
struct MeasuredQueue: ParsableArguments {
  @Option(help: "Address of distlogd, host:port.") var server: String
  @Option(help: "CA file (PEM).") var ca: String
  @Option(help: "Certificate file (PEM).") var cert: String
  @Option(help: "Key file (PEM).") var key: String
  @Option(help: "Name of the queue.") var queue: String
  @Option(help: "Number of jobs.") var jobs: Int

  func validate() throws {
    guard jobs > 0 else { throw ValidationError("--jobs must be at least 1.") }
  }

  /// Calls `start` on the event loop of all channels, and prints the figures with which it completes the promise.
  func run(
    connections: Int,
    _ start: @escaping @Sendable ([RPCChannel], EventLoopPromise<[String: Double]>) -> Void
  ) async throws {
    let target = try Target(server, processes: [])
    let configuration = RPCChannelConfiguration(
      host: target.host, port: target.port, serverName: "localhost",
      tls: try TLSContext.client(ca: ca, certificate: cert, key: key))
    let loop = MultiThreadedEventLoopGroup.singleton.next()
    let channels = (0..<connections).map { _ in RPCChannel(configuration, on: loop) }
    for channel in channels { try await channel.connect() }
    let done = loop.makePromise(of: [String: Double].self)
    loop.execute { start(channels, done) }
    let figures = try await done.futureResult.get()
    print(String(decoding: try JSONEncoder().encode(figures), as: UTF8.self))
    for channel in channels { await channel.close() }
  }
}
