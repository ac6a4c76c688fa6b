import DistlogClient
import Foundation
import Synchronization

/// A queue's worker for Tests/Process/queues/worker_contract.py. Tests/Harness/harness/workers/directedhandlers.py describes
/// the orders that its handler takes.
struct DirectedWorker: Decodable {
  private struct Failure: Error, CustomStringConvertible {
    let description: String
  }

  /// The test's, on loopback.
  let port: UInt16
  let concurrency: Int
  /// Both in seconds.
  let lease: Double
  let stopTimeout: Double

  func run(_ client: DistlogClient, queue: String) async throws(DistlogError) {
    var options = QueueWorker.Options()
    options.lease = .seconds(lease)
    let worker: QueueWorker = try client.queue(queue, options)
    let signals: [any DispatchSourceSignal] = [SIGINT, SIGTERM].map { number in
      signal(number, SIG_IGN)
      return DispatchSource.makeSignalSource(signal: number)
    }
    let timeouts = Mutex<[Double]>([0, stopTimeout])
    for source in signals {
      source.setEventHandler { @Sendable in
        worker.stop(timeout: .seconds(timeouts.withLock { $0.popLast() } ?? 0))
      }
      source.resume()
    }
    defer { for source in signals { source.cancel() } }
    try await worker.run(concurrency: concurrency) { try await handle($0) }
  }

  private func handle(_ job: QueueWork) async throws {
    let line: Int32 = try connectToTest()
    defer { close(line) }
    send("\(String(decoding: job.record.value, as: UTF8.self)) \(job.attempt)\n", to: line)
    switch try await order(from: line) {
    case "throw": throw Failure(description: "no such user")
    case "put-off": throw RetryAfter(.seconds(3600))
    case "reject": throw NeverRetry(Failure(description: "no address"))
    case "stray": job.produce(Record("lost"), to: "missing")
    case "block":
      send("blocks\n", to: line)
      // It ignores its cancellation. It blocks no thread, because a small machine has only one for all tasks.
      await withUnsafeContinuation { (_: UnsafeContinuation<Void, Never>) in }
    default: job.produce(Record("done"), to: "\(job.log)-out")
    }
  }

  private func connectToTest() throws -> Int32 {
    let line: Int32 = socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
    var address = sockaddr_in()
    address.sin_family = sa_family_t(AF_INET)
    address.sin_port = port.bigEndian
    address.sin_addr.s_addr = INADDR_LOOPBACK.bigEndian
    let result: Int32 = withUnsafeBytes(of: address) {
      connect(line, $0.baseAddress?.assumingMemoryBound(to: sockaddr.self), socklen_t($0.count))
    }
    guard result == 0 else { throw Failure(description: "cannot connect: errno \(errno)") }
    return line
  }

  private func send(_ text: String, to line: Int32) { _ = write(line, text, text.utf8.count) }

  private func order(from line: Int32) async throws -> String {
    var byte: UInt8 = 0
    var bytes: [UInt8] = []
    while true {
      guard recv(line, &byte, 1, Int32(MSG_DONTWAIT)) == 1 else {
        try await Task.sleep(for: .milliseconds(50))
        continue
      }
      guard byte != UInt8(ascii: "\n") else { return String(decoding: bytes, as: UTF8.self) }
      bytes.append(byte)
    }
  }
}
