import CommitLog
import Replication

/// The readers that the work on one thread shares. Only that thread may use them.
final class ThreadReaders: @unchecked Sendable {
  let reach: Reach
  private let log: CommitLog
  private(set) lazy var logReader: LogReader<LinuxDisk> = LogReader(log: log, reach: reach)
  private(set) lazy var batcher: RunBatcher = RunBatcher(logReader)
  private(set) lazy var orderReader: OrderReader<LinuxDisk> = OrderReader(log.engine, reach: reach)

  init(_ log: CommitLog, reach: Reach) { (self.log, self.reach) = (log, reach) }
}
