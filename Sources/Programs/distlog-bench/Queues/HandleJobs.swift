internal import ArgumentParser
internal import Jobs
internal import Metrics
internal import NIOCore

/// Workers that do nothing but take jobs and report them as handled.
struct HandleJobs: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "work",
    abstract: "Handle at least so many jobs, and print the time and their lateness.")
  private static let maxConnections: Int = 8

  @OptionGroup var measured: MeasuredQueue
  @Option(help: "Number of workers, which share up to 8 connections.") var workers: Int = 8
  @Option(help: "The most jobs in a response.") var batch: UInt32 = 1

  func validate() throws {
    guard workers > 0 else { throw ValidationError("--workers must be at least 1.") }
  }

  func run() async throws {
    try await measured.run(connections: min(workers, Self.maxConnections)) { channels, done in
      var (taken, handled, present) = (0, 0, workers)
      var lateness = LatencyHistogram()
      var figures: [String: Double] = [:]
      let began = monotonicNow()
      for number in 0..<workers {
        let worker = BenchWorker(
          channels[number % channels.count], queue: measured.queue, batch: batch, failing: done)
        var hasLeft = false
        worker.onJob = { record in
          taken += 1
          guard let due = JobHeaders(record).due else { return }
          let now = wallClockNow()
          lateness.record(now - min(now, due))
        }
        worker.onTurn = { stored in
          handled += stored
          if handled >= measured.jobs, figures.isEmpty {
            figures = [
              "seconds": Double(monotonicNow() - began) / 1e9,
              "ended": Double(wallClockNow()) / 1e9,
              "latenessP50": Double(lateness.quantile(0.5)) / 1e9,
              "latenessP99": Double(lateness.quantile(0.99)) / 1e9,
            ]
          }
          guard hasLeft else {
            hasLeft = taken >= measured.jobs
            // A wait would hide when the last results were stored.
            return worker.send(
              waitMilliseconds: worker.hasJobs || hasLeft ? 0 : 1000, leave: hasLeft)
          }
          present -= 1
          figures["handled"] = figures.isEmpty ? nil : Double(handled)
          if present == 0 { done.succeed(figures) }
        }
        worker.send()
      }
    }
  }
}
