internal import ArgumentParser
internal import Foundation
internal import NIOCore
internal import NIOPosix
internal import TLS

/// Options for the server to measure and the length of the measurement.
struct MeasuredServer: ParsableArguments {
  @Option(help: "Address of distlogd, host:port.") var server: String
  @Option(
    help: "Process id of distlogd; one option per server, the leader first.")
  var serverPid: [Int32]
  @Option(help: "CA file (PEM).") var ca: String
  @Option(help: "Certificate file (PEM).") var cert: String
  @Option(help: "Key file (PEM).") var key: String
  @Option(help: "Seconds to run each benchmark.") var seconds = 4.0
  @Option(help: "Seconds of warm-up before each benchmark.") var warmUp = 0.5
  @Option(help: "Event loops of the load generator.") var loops = 1
  @Option(help: "Folder to write the report to.") var output: String?
  @Option(help: "File name of the report, without extension.") var name = "one-node"
  @Flag(help: "Print the report only if there are errors.") var quiet = false

  /// Runs `measure`, prints the resulting rows and writes a report. Throws if a row has errors.
  func report(
    folder: String?,
    _ measure: (Bench, _ cores: Int, _ progress: @escaping @Sendable (Row) -> Void) async throws
      -> [Row]
  ) async throws {
    let group = MultiThreadedEventLoopGroup(numberOfThreads: loops)
    let bench = Bench(
      server: try Target(server, processes: serverPid),
      tls: try TLSContext.client(ca: ca, certificate: cert, key: key), loops: group,
      folder: folder, seconds: seconds, warmUp: warmUp)
    let cores = ProcessInfo.processInfo.activeProcessorCount
    let startedAt = Date().formatted(.iso8601)
    let rows = try await measure(bench, cores) { row in
      if !quiet { FileHandle.standardError.write(Data("\(row.line)\n".utf8)) }
    }
    try await group.shutdownGracefully()
    let report = Report(
      startedAt: startedAt, cores: cores,
      kernel: ProcessInfo.processInfo.operatingSystemVersionString, rows: rows)
    let hasErrors = rows.contains { $0.errorCount > 0 }
    if hasErrors || !quiet { print(report.table) }
    if let output { try report.write(to: output, as: name) }
    if hasErrors { throw ExitCode(1) }
  }
}

extension Target {
  init(_ address: String, processes: [Int32]) throws {
    guard let colon = address.lastIndex(of: ":"), let port = Int(address[colon...].dropFirst())
    else { throw ValidationError("\(address) is not host:port") }
    self.init(host: String(address[..<colon]), port: port, processes: processes)
  }
}
