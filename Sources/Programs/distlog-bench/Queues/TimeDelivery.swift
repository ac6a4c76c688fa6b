internal import ArgumentParser
internal import LogAPI
internal import Metrics
internal import NIOCore
internal import Protobuf
internal import RPC

/// Alternates between a single write to a log, and a write to a queue at which a worker waits.
struct TimeDelivery: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "delivery",
    abstract: "Print the median seconds of a write, and from a write until a worker has the job.")
  /// Before each write, so that the servers are idle.
  private static let pause: TimeAmount = .milliseconds(20)

  @OptionGroup var measured: MeasuredQueue
  @Option(help: "The log for the single writes.") var log: String

  func run() async throws {
    try await measured.run(connections: 2) { channels, done in
      var (writes, deliveries) = (LatencyHistogram(), LatencyHistogram())
      var (values, began, hasLeft) = (JobValues(), monotonicNow(), false)
      let worker = BenchWorker(channels[0], queue: measured.queue, batch: 1, failing: done)
      func write(to log: String, then next: @escaping () -> Void) {
        let call = RepeatedCall(channels[1], LogMethod.produce.path, failing: done)
        call.request.string(8, log)
        call.request.nested(1) { $0.bytes(1, values.nextValue()) }
        call.onResponse = { _ in next() }
        channels[1].eventLoop.assumeIsolated().scheduleTask(in: Self.pause) {
          began = monotonicNow()
          call.send()
        }
      }
      func beginTurn() {
        write(to: log) {
          writes.record(monotonicNow() - began)
          write(to: measured.queue) {}
        }
      }
      worker.onJob = { _ in
        deliveries.record(monotonicNow() - began)
        if deliveries.count < measured.jobs { beginTurn() }
      }
      worker.onTurn = { _ in
        guard hasLeft else {
          hasLeft = deliveries.count == measured.jobs
          return worker.send(waitMilliseconds: hasLeft ? 0 : 20_000, leave: hasLeft)
        }
        done.succeed([
          "write": Double(writes.quantile(0.5)) / 1e9,
          "delivery": Double(deliveries.quantile(0.5)) / 1e9,
        ])
      }
      worker.send(waitMilliseconds: 20_000)
      beginTurn()
    }
  }
}
