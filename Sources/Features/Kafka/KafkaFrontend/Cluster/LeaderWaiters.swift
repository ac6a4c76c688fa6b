import ClusterProtocol
import ReplicaAccess
import LogOperations
import NIOCore
import Raft

/// Holds the requests of one event loop until a linearizable read succeeds, which only a live leader allows.
///
/// Clients ask for the leader the moment they lose it. One that is told the dead server, or none, backs off for much longer
/// than the election takes.
final class LeaderWaiters {
  private struct Waiter {
    /// Whether a read that began after the request has succeeded.
    var isCurrent = false
    let timer: Scheduled<Void>
    let done: (Bool) -> Void
  }

  private static let maxHold = TimeAmount.seconds(2)
  /// Between two reads, which all waiters share.
  private static let pause = TimeAmount.milliseconds(10)

  private let loop: KafkaLoop
  private var waiters: [UInt64: Waiter] = [:]
  private var lastNumber: UInt64 = 0
  private var isReading = false

  init(_ loop: KafkaLoop) { self.loop = loop }

  /// - Parameter done: `isCurrent` says whether this server knows all that was committed before. Not called after a cancel.
  func hold(_ call: AnyKafkaCall, then done: @escaping (_ isCurrent: Bool) -> Void) {
    let status = loop.core.runner.status
    let cannotCatchUp =
      status.leader != nil && !status.isReady && status.isStalled || status.fitness.has(.stale)
    guard !loop.service.isDraining, !cannotCatchUp else { return done(false) }
    lastNumber += 1
    let number = lastNumber
    let timer = loop.eventLoop.assumeIsolated().scheduleTask(in: Self.maxHold) { self.wake(number) }
    // One read wakes all waiters, so they take turns.
    waiters[number] = Waiter(timer: timer) { isCurrent in
      call.runFairly { if !call.isOver { done(isCurrent) } }
    }
    call.onDrain = { self.wake(number) }
    call.onCancel = { self.waiters.removeValue(forKey: number)?.timer.cancel() }
    if !isReading { read() }
  }

  private func read() {
    isReading = !waiters.isEmpty
    guard isReading else { return }
    let covered = lastNumber
    loop.service.catchUp { [self] refusal in
      // A leader that has just started is about to store its address.
      let hasAddress = loop.core.runner.status.leaderEntry?.kafkaAddress.isEmpty == false
      let isSettled = refusal == nil && hasAddress
      for number in refusal == nil ? waiters.keys.filter({ $0 <= covered }) : [] {
        waiters[number]?.isCurrent = true
        if isSettled { wake(number) }
      }
      if isSettled || waiters.isEmpty { return read() }
      loop.eventLoop.assumeIsolated().scheduleTask(in: Self.pause, read)
    }
  }

  private func wake(_ number: UInt64) {
    guard let waiter = waiters.removeValue(forKey: number) else { return }
    waiter.timer.cancel()
    waiter.done(waiter.isCurrent)
  }
}
