import CommitLog
import LogGroup

/// The readers that the work on one thread shares. Only that thread may use them.
final class ThreadReaders: @unchecked Sendable {
  private let log: CommitLog
  private(set) lazy var logReader: LogReader<LinuxDisk> = LogReader(log: log)
  private(set) lazy var batcher: RunBatcher = RunBatcher(logReader)
  private(set) lazy var orderReader: OrderReader<LinuxDisk> = OrderReader(log.engine)

  init(_ log: CommitLog) { self.log = log }
}
