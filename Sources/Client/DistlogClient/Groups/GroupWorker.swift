internal import LogAPI
internal import NIOCore
internal import Synchronization

/// Goes through the turns of a member in one task, and collects their outputs. Within a turn it takes no lock.
package final class GroupWorker {
  private static let maxErrorBytes = 1024

  private let driver: MemberDriver
  private let mark: MemberDriver.BusyMark
  private let addsTraceHeaders: Bool
  private var grant: MemberDriver.Grant?
  private var report = GroupTurn.Report()
  /// The size of the outputs of handled records. Further ones belong to the current record.
  private var settled = GroupOutputs.Size()
  /// The state of each slot of the turn, by its number.
  private var states: [GroupSlot] = []
  /// Identifies the current record.
  private var serial = 0
  /// That of the latest record that the application has marked as done.
  private var doneSerial: Int?

  init(_ driver: MemberDriver, _ mark: MemberDriver.BusyMark) {
    self.driver = driver
    self.mark = mark
    addsTraceHeaders = driver.client.configuration.addsTraceHeaders
  }

  // MARK: - Turns

  /// Waits for the next turn, which `endTurn` must end. Returns nil when the member has left.
  package func nextTurn(
    isolation actor: isolated (any Actor)? = #isolation
  ) async throws(DistlogError) -> GroupTurn? {
    grant = try await driver.nextTurn()
    mark.since.store(NIODeadline.now().uptimeNanoseconds, ordering: .relaxed)
    return grant?.turn
  }

  /// - Parameter handled: number of the turn's records, from the first on, that are done.
  package func endTurn(handled: Int) {
    report.handled = handled
    endTurn()
  }

  /// Ends the turn, if there is one. The current record does not count as handled.
  func endTurn() {
    guard let turn = grant.take()?.turn else { return }
    serial += 1
    mark.since.store(.max, ordering: .relaxed)
    report.outputs.truncate(to: exchange(&settled, with: GroupOutputs.Size()))
    driver.send(.turnEnded(turn, exchange(&report, with: GroupTurn.Report())))
  }

  // MARK: - Records

  /// Counts the current record as handled, unless it has failed, and returns the next one.
  func next(isolation actor: isolated (any Actor)?) async throws(DistlogError) -> GroupWork? {
    if !settle() {
      endTurn()
      guard let turn = try await nextTurn(isolation: actor) else { return nil }
      states = Array(repeating: GroupSlot(), count: Int(turn.claims.keys.max() ?? 0) + 1)
      for (number, claim) in turn.claims { states[Int(number)] = claim.state }
    }
    do {
      return try currentWork()
    } catch {
      driver.send(.stop(awaitsTurns: true, error))
      endTurn()
      throw error
    }
  }

  /// Ends the turn of a loop that was left. Without a failed attempt, a record at which the loop throws would end every run.
  func endLoop() {
    if doneSerial == serial {
      _ = settle()
    } else if !Task.isCancelled, let work = try? currentWork() {
      fail(
        work,
        "the loop was left while it had this record, by an error or by `break` without `work.done()`"
      )
    }
    endTurn()
  }

  /// Returns whether the turn goes on with another record.
  private func settle() -> Bool {
    guard let grant, report.failure == nil else { return false }
    serial += 1
    report.handled += 1
    settled = report.outputs.size
    let now = NIODeadline.now()
    mark.since.store(now.uptimeNanoseconds, ordering: .relaxed)
    return report.handled < grant.turn.indices.count && now < grant.deadline
      && settled.fits(in: .turn)
      && driver.interruptions.load(ordering: .relaxed) == grant.interruptions && !Task.isCancelled
  }

  private func currentWork() throws(DistlogError) -> GroupWork? {
    guard let turn = grant?.turn else { return nil }
    let entry = turn[report.handled]
    let state = states[Int(entry.slot)]
    return GroupWork(
      record: try turn.batch.withRecord(entry) { record throws(DistlogError) in try record.copy() },
      log: turn.batch.logs[entry.log], slot: Int(entry.slot), epoch: state.epoch,
      attempt: state.position == entry.position ? Int(state.attempts) + 1 : 1, worker: self,
      serial: serial)
  }

  func produce(_ record: Record, to log: String, for work: GroupWork) {
    precondition(
      work.serial == serial, "produce() after the end of the work on offset \(work.record.offset)")
    guard report.failure == nil else { return }
    report.outputs.append(
      addsTraceHeaders ? record.withTraceContext() : record, to: log, slot: UInt32(work.slot))
    let limit = GroupOutputs.Size.record
    let size = report.outputs.size
    if !size.fits(in: settled + limit)
      || (size.logs > limit.logs && report.outputs.logCount(since: settled) > limit.logs)
    {
      fail(
        work,
        "the outputs of one record exceed \(limit.records) records, \(limit.logs) logs or \(limit.bytes) bytes"
      )
    }
  }

  func done(_ work: GroupWork) {
    precondition(
      work.serial == serial, "done() after the end of the work on offset \(work.record.offset)")
    doneSerial = serial
  }

  func fail(_ work: GroupWork, _ cause: String) {
    precondition(
      work.serial == serial, "fail() after the end of the work on offset \(work.record.offset)")
    guard report.failure == nil else { return }
    // In a commit, an empty error means none.
    let text =
      cause.isEmpty
      ? "failed" : String(decoding: cause.utf8.prefix(Self.maxErrorBytes), as: UTF8.self)
    report.failure = text
    driver.report(
      .recordFailed(log: work.log, offset: work.record.offset, attempt: work.attempt, error: text))
  }
}
