package import CommitLog
import Indexing
import Replication
import ReplicaAccess
import Synchronization

/// Runs the server's `IndexWorker` on a thread of its own, soon after logs have changed.
package final class IndexTask: Sendable {
  /// A step for many commits costs less than one for each. Searches do not wait for it.
  private static let delay: Duration = .milliseconds(100)
  private static let rest: Duration = .seconds(1)

  private let task: Task<Void, Never>
  private let stop: StopFlag

  private final class StopFlag: Sendable {
    let isSet: Atomic<Bool> = Atomic(false)
  }

  /// - Parameter margin: the free space that indexes must leave on this disk.
  package init(_ core: LogServiceCore, margin: @escaping @Sendable (DiskSpace) -> UInt64) {
    let stop: StopFlag = StopFlag()
    self.stop = stop
    task = Task {
      let runner: any ReplicaAccess = core.runner
      let thread: DiskThread = DiskThread()
      let parts: UncheckedBox<(IndexWorker<LinuxDisk>, LogReader<LinuxDisk>)> = UncheckedBox(
        (
          IndexWorker(
            core.indexes, lastEntryAtStart: runner.log.engine.tail.nextIndex - 1, margin: margin,
            onDamage: { runner.noteDamage($0) }),
          LogReader(log: runner.log, reach: .bucket)
        ))
      core.indexes.noteChanges(of: nil)
      for await _ in core.indexSignals {
        var pause: Duration? = IndexTask.delay
        while let time = pause, (try? await Task.sleep(for: time)) != nil {
          let isIdle: Bool = await withCheckedContinuation { done in
            thread.run { done.resume(returning: IndexTask.work(parts.value, core, stop)) }
          }
          pause = isIdle ? nil : IndexTask.rest
        }
      }
      thread.run { parts.value.0.stop() }
      thread.stop()
    }
  }

  /// The indexes of a server, and the signals on which the task begins to work.
  static func makeIndexes(of engine: LogEngine<LinuxDisk>) -> (
    TermIndexes<LinuxDisk>, AsyncStream<Void>
  ) {
    let (signals, signal) = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))
    var limits: IndexLimits = IndexLimits()
    // So a restart reads no more for an index than for the log's last segment.
    limits.tableBytes = engine.options.segmentBytes
    let indexes: TermIndexes<LinuxDisk> = TermIndexes(
      in: engine.folder, on: engine.disk, limits: limits, secret: .random(),
      note: engine.options.note, wake: { signal.yield() })
    return (indexes, signals)
  }

  /// Returns when the step in progress has ended.
  package func end() async {
    stop.isSet.store(true, ordering: .relaxed)
    task.cancel()
    await task.value
  }

  /// Returns whether all work is done.
  private static func work(
    _ parts: (worker: IndexWorker<LinuxDisk>, reader: LogReader<LinuxDisk>),
    _ core: LogServiceCore, _ stop: StopFlag
  ) -> Bool {
    var (outcome, retried): (IndexWorker<LinuxDisk>.Outcome, ContinuousClock.Instant?) = (
      .worked, nil
    )
    while outcome == .worked, !stop.isSet.load(ordering: .relaxed) {
      if retried.map({ $0.duration(to: .now) > rest }) ?? true {
        parts.worker.retry()
        retried = .now
      }
      outcome = parts.worker.step(parts.reader) { core.appliedState }
    }
    return outcome == .idle
  }
}
