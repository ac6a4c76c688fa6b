package import CommitLog
package import Replication

/// The readers that the work on one thread shares. Only that thread may use them.
package final class ThreadReaders: @unchecked Sendable {
  let reach: Reach
  private let log: CommitLog
  package private(set) lazy var logReader: LogReader<LinuxDisk> = LogReader(log: log, reach: reach)
  package private(set) lazy var batcher: RunBatcher = RunBatcher(logReader)
  package private(set) lazy var orderReader: OrderReader<LinuxDisk> = OrderReader(
    log.engine, reach: reach)

  init(_ log: CommitLog, reach: Reach) { (self.log, self.reach) = (log, reach) }
}
