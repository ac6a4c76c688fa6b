import CommitLog
import NIOCore
import Replication

/// A coordinator's read begins on the event loop, because the newest records are in memory. So a new job needs no other thread.
extension ReplicaRunner {
  func perform(_ read: any CoordinatorRead, reach: Reach) {
    guard !read.perform(LogReader(log: log, reach: max(reach, .disk)), reach: reach) else {
      guard reach != .memory else { return finish(read) }
      return eventLoop.execute { self.finish(read) }
    }
    let next: Reach = reach == .memory ? .disk : .bucket
    scanThreads.run(next == .disk ? .scan : .scanOfEvicted) { self.perform(read, reach: next) }
  }

  private func finish(_ read: any CoordinatorRead) {
    if let failure = read.failure { noteDamage(failure) }
    step { replica.finish(read, at: $0) }
  }
}
