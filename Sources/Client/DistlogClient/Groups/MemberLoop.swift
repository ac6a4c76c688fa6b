internal import NIOCore

/// The worker of a `for` loop over a member. Makes the member leave when the loop ends early, or hangs.
final class MemberLoop {
  /// No other worker can take the place of an overdue loop, so the member keeps its slots only this long.
  private static let grace: TimeAmount = .seconds(10)

  let worker: GroupWorker
  private let driver: MemberDriver
  private let watchdog: Task<Void, Never>

  init(_ driver: MemberDriver) throws(DistlogError) {
    try driver.start(workers: 1)
    let worker: GroupWorker = GroupWorker(driver, isReplaceable: false)
    (self.driver, self.worker) = (driver, worker)
    watchdog = Task.detached { await MemberLoop.watch(worker, of: driver) }
  }

  deinit {
    watchdog.cancel()
    driver.send(.stop(awaitsTurns: true, nil))
    // Without a failed attempt, a record at which the loop throws would end every run.
    let failure: RecordFailure = RecordFailure(
      "the loop was left while it had this record, by an error or by `break` without `work.done()`")
    worker.endTurn(.left(Task.isCancelled ? nil : failure))
  }

  private static func watch(_ worker: GroupWorker, of driver: MemberDriver) async {
    while (try? await Task.sleep(for: WorkerPool.checkInterval)) != nil {
      _ = worker.takeTurnIfOverdue(driver.limits, at: .now())
      guard let overdue = worker.overdue, NIODeadline.now() - overdue.since >= grace else {
        continue
      }
      let error: DistlogError = driver.endStuck(
        "the loop's body does not return, so the member leaves", at: overdue.record)
      // The loop may never ask for the error.
      return driver.client.warnings.say(error.message)
    }
  }
}
