import ClusterProtocol
import CommitLog
import LogState
import Raft
import TestReplicas
import Testing

@testable import Replication

@Suite struct RequestPartTests: PartSuite {
  private func write() -> AppendQueue.Write {
    let batch = AppendBatch { _, _ in }
    batch.add([Record(value: [1])], for: NotingCall())
    var queue = AppendQueue()
    queue.add(batch, maxBytes: .max, at: .zero)
    defer { expect(queue.held, 0) }
    return queue.takeForLeader()
  }

  @Test func `requests that the leader has not written are passed on again after growing pauses`() {
    var forwarder = Forwarder(ReplicaSettings())
    let write = write()
    for pause: UInt64 in [10, 20, 40, 80, 160, 160] {
      let (message, number) = forwarder.send(write, at: .zero)
      expect([message.requests.count, forwarder.held], [1, write.cost])
      expect(forwarder.settle(number, .notWritten, refusal: .noLeader, at: .zero), .retry(write))
      expect(forwarder.pauseEnd, ms(pause))
    }
  }

  @Test(arguments: [ForwardResult.unknown, .answered(ForwardedOutcomes())])
  func `requests that the leader may have written are not repeated`(result: ForwardResult) {
    var forwarder = Forwarder(ReplicaSettings())
    let write = write()
    let number = forwarder.send(write, at: .zero).number
    expect(forwarder.settle(number, result, refusal: .noLeader, at: .zero), .answer(write))
    expect(write.batches[0].failure(of: 0)?.isNotWritten, false)
  }

  @Test func `an earlier leader's answer counts until a deadline, which no later change extends`() {
    var forwarder = Forwarder(ReplicaSettings())
    let (answered, late, next) = (write(), write(), write())
    let numbers = [answered, late].map { forwarder.send($0, at: .zero).number }
    forwarder.leaderChanged(waitsUntil: ms(400))
    _ = forwarder.send(next, at: ms(10))
    forwarder.leaderChanged(waitsUntil: ms(500))
    expect(forwarder.abandon(through: ms(399)).count, 0)
    expect(
      forwarder.settle(numbers[0], .notWritten, refusal: .noLeader, at: ms(399)), .retry(answered))
    expect(forwarder.deadline, ms(400))
    expect([forwarder.abandon(through: ms(400)).count, forwarder.held], [1, next.cost])
    expect(late.batches[0].failure(of: 0)?.isNotWritten, false)
    expect(forwarder.settle(numbers[1], .notWritten, refusal: .noLeader, at: ms(401)), nil)
    expect(forwarder.deadline, ms(500))
    expect([forwarder.abandon().count, forwarder.held], [1, 0])
  }

  @Test func `requests wait for a leader for eight election timeouts`() {
    let forwarder = Forwarder(ReplicaSettings())
    expect(forwarder.path(since: ms(200), leader: nil, at: ms(300)), .wait(until: ms(5_000)))
    expect(forwarder.path(since: ms(200), leader: node(2), at: ms(4_999)), .leader(node(2)))
    expect(forwarder.path(since: ms(200), leader: node(2), at: ms(5_000)), nil)
  }

  @Test func `a command is answered once, as done, refused or unknown`() {
    var waiters = CommandWaiters()
    for id: UInt64 in 1...4 { waiters.add(id, .done, after: LogPosition(term: 3, index: 10 + id)) }
    expect(waiters.committed(through: 11), [.resolved(id: 1, .done)])
    expect(waiters.withdrawn(from: 14), [.resolved(id: 4, .refused(.diskFull))])
    expect(
      waiters.lostLeadership(term: 4) { $0.index <= 12 },
      [.resolved(id: 3, .unknown(term: 4, index: 13))])
    expect(waiters.committed(through: 20), [.resolved(id: 2, .done)])
    expect(waiters.committed(through: 21), [])
  }

  @Test func `reads are limited in number and in time`() {
    var reads = ReadQueue(limit: 2)
    expect([1, 2, 3].map { reads.add($0, index: $0, at: ms($0)) }, [true, true, false])
    expect(reads.takeApplied(through: 1), [1])
    expect([reads.takeExpired(at: ms(5_001)), reads.takeExpired(at: ms(5_002))], [[], [2]])
    expect(reads.deadline, .never)
  }

  @Test func `changes that share an entry do not contradict each other`() throws {
    let state = try Group(1)[1].latest
    let (logs, cursors) = (LogQueue(), CursorQueue())
    for (id, name) in zip(UInt64(1)..., ["a", "a", "b"]) {
      logs.add(LogRequest(name, .create(LogSettings(), ifNotExists: false)), id)
      cursors.add(CursorChange(name: name, nextOffset: 0), id)
    }
    let (entry, outcomes) = logs.takeEntry(after: state, clock: 0)
    expect(entry.changes.map(\.name), ["a", "b"])
    expect(outcomes[1].outcome, .refused(.log(.exists("a"))))
    expect(cursors.takeEntry(after: state, table: state.cursors).outcomes.map(\.id), [1, 3])
    expect(cursors.takeAll(), [2])
  }
}
