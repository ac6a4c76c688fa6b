internal import Foundation
internal import Synchronization

/// Writes log lines on a separate thread, so that the server never waits for a slow reader, a full disk or a closed
/// pipe. Queues at most `maxBytes`; further lines are dropped, and their number is logged later.
package final class LogSink: Sendable {
  package static let standardError = LogSink(descriptor: STDERR_FILENO)

  private static let maxBytes = 1 << 20
  /// Up to here, essential lines are still queued. One request can change the rules of 10,000 subjects.
  private static let maxEssentialBytes: Int = 32 << 20

  private struct Queue {
    var lines: [String] = []
    var bytes = 0
    var dropped = 0
    var isWriting = false
  }

  private let descriptor: Int32
  private let queue = Mutex(Queue())
  private let available = DispatchSemaphore(value: 0)
  private let idle = DispatchSemaphore(value: 0)

  package init(descriptor: Int32) {
    self.descriptor = descriptor
    let thread = Thread { [self] in work() }
    thread.name = "log"
    thread.start()
  }

  /// Queues a line, which must end with a newline. Never blocks.
  package func write(_ line: String, isEssential: Bool = false) {
    let limit: Int = isEssential ? Self.maxEssentialBytes : Self.maxBytes
    let isFirst = queue.withLock { queue in
      guard queue.bytes + line.utf8.count <= limit else {
        queue.dropped += 1
        return false
      }
      queue.lines.append(line)
      queue.bytes += line.utf8.count
      return queue.lines.count == 1
    }
    if isFirst { available.signal() }
  }

  /// Waits until the queued lines are written, but no longer than `seconds`.
  package func flush(seconds: Double) {
    let end = DispatchTime.now() + seconds
    while queue.withLock({ !$0.lines.isEmpty || $0.isWriting }) {
      available.signal()
      if idle.wait(timeout: end) == .timedOut { return }
    }
  }

  private func work() {
    while true {
      available.wait()
      let (lines, dropped) = queue.withLock { queue in
        defer { queue = Queue(isWriting: true) }
        return (queue.lines, queue.dropped)
      }
      for line in lines { put(line) }
      if dropped > 0 {
        let notice = "log lines dropped, because the reader of the log is too slow: \(dropped)"
        let isJSON = lines.last?.hasPrefix("{") == true
        put(isJSON ? "{\"level\":\"warning\",\"msg\":\"\(notice)\"}\n" : notice + "\n")
      }
      queue.withLock { $0.isWriting = false }
      idle.signal()
    }
  }

  /// Writes a line. A failed write cannot be reported anywhere, so the line is lost.
  private func put(_ line: String) {
    var bytes = Array(line.utf8)[...]
    while !bytes.isEmpty {
      let written = bytes.withUnsafeBytes { Foundation.write(descriptor, $0.baseAddress, $0.count) }
      if written > 0 {
        bytes = bytes.dropFirst(written)
      } else if written < 0, errno != EINTR {
        return
      }
    }
  }
}
