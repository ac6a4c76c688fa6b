import GroupAccess
import LogGroup
import NIOCore

/// Lets the operations of one event loop wait until this server is up to date. Confined to that event loop.
final class ReadBarrier {
  private let eventLoop: any EventLoop
  private let runner: any GroupAccess
  /// Callbacks of the linearizable reads that were requested in this iteration of the event loop.
  private var linearizableReads: [(OperationError?) -> Void] = []

  init(_ eventLoop: any EventLoop, _ runner: any GroupAccess) {
    self.eventLoop = eventLoop
    self.runner = runner
  }

  /// Prepares a linearizable read: calls `done(nil)` when this server has all records that the cluster acknowledged
  /// before `catchUp` was called. If no leader could be asked, passes an error to `done`. All reads of one event loop
  /// iteration share one request to the leader.
  func catchUp(_ done: @escaping (OperationError?) -> Void) {
    if linearizableReads.isEmpty { eventLoop.assumeIsolated().execute { self.catchUp() } }
    linearizableReads.append(done)
  }

  private func catchUp() {
    let reads = UncheckedBox(linearizableReads)
    linearizableReads = []
    Task { [runner, eventLoop] in
      let isDone = await runner.linearizableEnd() != nil
      eventLoop.execute { for done in reads.value { done(isDone ? nil : .noLeaderToAsk) } }
    }
  }

}
