import CommitLog
import Raft
import TestReplicas
import Testing

@testable import Maintenance
@testable import Replication

@Suite struct StoragePartTests: PartSuite {
  private let failure = CommitLogError.io(file: "a", call: "unlink", code: 5)

  /// The view of the leader n1, after n2 and n3 have reported this much room.
  private func space(_ rooms: [UInt64]) -> SpaceControl {
    let space = SpaceControl(ReplicaSettings())
    for (number, bytes) in zip(UInt64(2)..., rooms) {
      let report = SpaceReport(
        room: Room(records: bytes, commands: bytes), window: 100, isExhausted: bytes == 0)
      space.heard(report, from: node(number), uncommitted: 0, at: .zero)
    }
    space.update(Membership(voters: [1, 2, 3].map(node)), isExhausted: false, at: .zero)
    return space
  }

  @Test func `records need room on a current majority`() {
    expect(space([0, 500]).ledger.admits(records: 50), true)
    expect(space([0, 0]).ledger.admits(records: 50), false)
    expect(space([0, 500]).ledger.delays(records: 50, uncommitted: 50) { _ in true }, false)
    expect(space([0, 500]).ledger.delays(records: 50, uncommitted: 51) { _ in true }, true)
    expect(space([0, 500]).ledger.delays(records: 50, uncommitted: 0) { $0 != node(3) }, true)
  }

  @Test func `a full leader hands over to the roomiest voter, and pauses between attempts`() {
    let (roomy, tight) = (space([500, 900]), space([0, 900]))
    let steps = [ms(0), ms(1_799), ms(1_800)].map {
      roomy.handOver(nextBytes: 1, isBlocked: false, at: $0) { _ in true }
    }
    expect(steps, [.transfer(to: node(3)), nil, .transfer(to: node(3))])
    expect(tight.handOver(nextBytes: 1, isBlocked: false, at: .zero) { _ in true }, nil)
    expect(tight.handOver(nextBytes: 1, isBlocked: true, at: .zero) { _ in false }, .stepDown)
  }

  @Test func `holds end for one retention run while a majority is exhausted, then after a pause`() {
    expect(space([0, 500]).bytesToRelease(at: .zero), 0)
    let space = space([0, 0])
    expect(space.bytesToRelease(at: .zero) > 0, true)
    space.retentionBegan(at: .zero)
    expect([ms(2_999), ms(3_000)].map { space.bytesToRelease(at: $0) > 0 }, [false, true])
  }

  @Test
  func `a command waits for a retention run that begins after it, and a failure is reported once`()
    throws
  {
    let state = try Group(1)[1].applied
    let schedule = RetentionSchedule(every: 1_000_000_000, from: .zero, lastIndex: 0)
    schedule.begin(state, writableTerm: nil, at: .zero)
    schedule.wait(7, at: ms(1))
    expect(schedule.timer.due, .never)
    expect(schedule.end(.success(.nothing), at: ms(1)), [])
    for step: MaintenanceStep in [
      .report(.retentionFailed(failure)), .answer(id: 7, failure: failure),
    ] {
      expect(schedule.timer.due, ms(1))
      schedule.begin(state, writableTerm: nil, at: ms(1))
      expect(schedule.end(.failure(failure), at: ms(1)), [step])
    }
    expect(schedule.timer.due, ms(1_001))
  }

  @Test func `idle logs expire only after five writable seconds in one term`() throws {
    let state = try Group(1)[1].applied
    let schedule = RetentionSchedule(every: 0, from: .zero, lastIndex: 0)
    let terms: [UInt64?] = [1, 1, 2, nil, 2, 2]
    let mayExpire = zip(UInt64(0)..., terms).map { step, term in
      schedule.begin(state, writableTerm: term, at: ms(5_000 * step))
      return schedule.mayExpireIdleLogs(at: ms(5_000 * step))
    }
    expect(mayExpire, [false, true, false, false, false, true])
  }

  @Test(arguments: [false, true])
  func `packing pauses for as long as it ran, unless it is urgent`(isUrgent: Bool) {
    let schedule = PackingSchedule(hasFaults: false)
    schedule.timer.begin(at: ms(100))
    schedule.end(PackingResult(goesOn: true), isUrgent: isUrgent, firstIndex: 1, at: ms(130))
    schedule.runAfterPause(at: ms(131))
    expect(schedule.timer.due, ms(isUrgent ? 130 : 160))
  }

  @Test func `packing reports failures and faults when they change`() {
    let schedule = PackingSchedule(hasFaults: false)
    expect(
      [failure, failure, nil, failure].map { schedule.note(failure: $0) },
      [[.report(.packingFailed(failure))], [], [], [.report(.packingFailed(failure))]])
    let faults: [ClosedRange<UInt64>?] = [nil, 1...2, 3...4, nil]
    expect(
      faults.map { schedule.note(firstFault: $0) },
      [[], [.report(.packFaults(1...2))], [], [.report(.packFaults(nil))]])
  }

  @Test func `packs are fetched from one server after the other, the leader last`() {
    var fetcher = PackFetcher(of: node(1))
    func request() -> [MaintenanceStep] {
      fetcher.request(
        after: PackingResult(wanted: 1...9), members: [1, 2, 3].map(node), leader: node(2))
    }
    for other in [node(3), node(2)] {
      expect([request(), request()], [[.run(.fetch(1...9, from: other))], []])
      fetcher.answered(nil)
      expect(fetcher.hasAskedAllInVain(members: 3), other == node(2))
    }
    expect(request(), [.run(.fetch(1...9, from: node(3)))])
    fetcher.answered(Pieces(1...4, asOfIndex: 9))
    expect(request(), [])
    expect(fetcher.takeForRun()?.indexes, 1...4)
    expect(fetcher.isStalled, false)
  }

  @Test func `a full disk saves only votes until its next attempt, and a slow one stalls once`() {
    let queue = DiskQueue(ReplicaSettings())
    queue.add(.confirmTail)
    queue.retryLater(at: .zero)
    queue.add(.save(HardState(term: 2)))
    expect(queue.takeReady(at: .zero), [.save(HardState(term: 2))])
    expect([ms(1_999), ms(2_000), ms(2_001)].map { queue.tick(at: $0) }, [false, true, false])
    queue.done(DiskTurn(results: [.saved], left: []))
    expect(queue.takeReady(at: ms(2_001)), [.confirmTail])
  }
}
