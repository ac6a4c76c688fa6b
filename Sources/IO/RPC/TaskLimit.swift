import NIOCore

/// Limits the tasks that the calls of one client run at the same time on an event loop. Further calls wait in order.
///
/// A task takes memory for its response and a place in queues that all clients share, such as the connection to the leader.
final class TaskLimit {
  /// Maximum number of a client's changes that wait; more are refused. Reads are limited by their memory only.
  static let maxWaitingChanges = 1000

  /// Whose tasks are counted together. Each kind of read is counted apart, so that it delays no change.
  struct Key: Hashable {
    let subject: [UInt8]
    /// The method of a read; nil for all changes.
    let path: String?
  }

  private struct Tasks {
    var running = 0
    /// Numbers of waiting calls in order, among them those that were withdrawn.
    var order = CircularBuffer<UInt64>()
    var waiting: [UInt64: () -> Void] = [:]
  }

  /// Invariant: each has a running task.
  private var tasks: [Key: Tasks] = [:]
  private var lastNumber: UInt64 = 0
  private let maxRunning: Int

  /// 64 changes fill a disk write. All event loops together leave half of the 256 streams to the leader for other clients.
  init(eventLoops: Int) { maxRunning = max(1, min(64, 128 / eventLoops)) }

  /// Calls `start` now or when an earlier task has ended. `taskEnded` must follow each such call.
  /// - Returns: the number to `withdraw` it with; nil if too many calls wait.
  func run(_ key: Key, _ start: @escaping () -> Void) -> UInt64? {
    lastNumber += 1
    let number = lastNumber
    if tasks[key]?.running ?? 0 < maxRunning {
      tasks[key, default: Tasks()].running += 1
      start()
    } else if key.path != nil || tasks[key]?.waiting.count ?? 0 < Self.maxWaitingChanges {
      tasks[key]?.order.append(number)
      tasks[key]?.waiting[number] = start
    } else {
      return nil
    }
    return number
  }

  /// Forgets a call that has ended, if it still waits.
  func withdraw(_ number: UInt64, _ key: Key) { tasks[key]?.waiting[number] = nil }

  func taskEnded(_ key: Key) {
    while let number = tasks[key]?.order.popFirst() {
      if let start = tasks[key]?.waiting.removeValue(forKey: number) { return start() }
    }
    tasks[key]?.running -= 1
    if tasks[key]?.running == 0 { tasks[key] = nil }
  }
}
