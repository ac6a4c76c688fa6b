package import ReplicaAccess
import Replication
import NIOCore
import Raft
import Serving

/// Lets the operations of one event loop wait until this server is up to date. Confined to that event loop.
final class ReadBarrier {
  private let eventLoop: any EventLoop
  private let runner: any ReplicaAccess
  /// Callbacks of the linearizable reads that were requested in this iteration of the event loop.
  private var linearizableReads: [(OperationError?) -> Void] = []
  /// Reads that wait for a waived commit. They share one timer: thousands of timers would keep the loop from its sockets.
  private var delayedReads: [() -> Void] = []

  init(_ eventLoop: any EventLoop, _ runner: any ReplicaAccess) {
    self.eventLoop = eventLoop
    self.runner = runner
  }

  /// Prepares a linearizable read: calls `done(nil)` when this server has all records that the cluster acknowledged
  /// before `catchUp` was called. If no leader could be asked, passes an error to `done`. All reads of one event loop
  /// iteration share one request to the leader.
  func catchUp(_ done: @escaping (OperationError?) -> Void) {
    if linearizableReads.isEmpty { TickQueue.of(eventLoop).add { self.catchUp() } }
    linearizableReads.append(done)
  }

  private func catchUp() {
    let reads = UncheckedBox(linearizableReads)
    linearizableReads = []
    runner.linearizableEnd { [runner, eventLoop] end in
      let answer: @Sendable () -> Void = {
        let error: OperationError? = end == nil ? runner.readRefusal : nil
        for done in reads.value { done(error) }
      }
      if eventLoop.inEventLoop {
        TickQueue.of(eventLoop).add(answer)
      } else {
        eventLoop.execute(answer)
      }
    }
  }

  // MARK: Waived commit notices

  private var now: Instant { Instant(nanoseconds: NIODeadline.now().uptimeNanoseconds) }

  /// Until `endRead`, the leader notifies this server of each commit at once.
  func beginRead() { runner.noticeWaiver.beginRead() }

  func endRead() { runner.noticeWaiver.endRead(at: now) }

  /// Notes a read that does not ask the leader. False if this server has just waived the notice of a commit, and still lacks it.
  func admitRead() -> Bool {
    guard let index = runner.noticeWaiver.noteRead(at: now) else { return true }
    return index <= runner.logs.index
  }

  /// Calls `done` as soon as `admitRead` is true. It polls, because only the first reads in several seconds wait.
  func awaitWaivedCommit(_ done: @escaping () -> Void) {
    if admitRead() { return done() }
    if delayedReads.isEmpty { pollSoon() }
    delayedReads.append(done)
  }

  private func pollSoon() {
    eventLoop.assumeIsolated().scheduleTask(in: .milliseconds(1)) { self.poll() }
  }

  private func poll() {
    guard admitRead() else { return pollSoon() }
    for done in exchange(&delayedReads, with: []) { done() }
  }
}

extension ReplicaAccess {
  /// Returns when this server has all that the cluster acknowledged before the call.
  package func catchUp() async throws(OperationError) {
    guard await linearizableEnd() != nil else { throw readRefusal }
  }

  /// Why `linearizableEnd` has no answer.
  fileprivate var readRefusal: OperationError {
    status.spaceShortage.map { OperationError(.majorityLacksSpace($0)) } ?? .noLeaderToAsk
  }
}
