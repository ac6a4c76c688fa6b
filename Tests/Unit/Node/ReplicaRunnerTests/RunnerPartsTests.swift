import ClusterProtocol
import ReplicaAccess
import Replication
import NIOCore
import NIOEmbedded
import Raft
import Serving
import Testing

@testable import ReplicaRunner

/// The small parts of `ReplicaRunner`, without a replica, sockets or a real clock.
@Suite struct RunnerPartsTests {
  @Test func `an alarm keeps its start time until it has ended`() {
    var alarms = RaisedAlarms()
    let (low, lower) = (ServerAlarm("DISK_LOW", "2 left"), ServerAlarm("DISK_LOW", "1 left"))
    #expect(alarms.update([low], at: 1).map(\.sinceUnixNano) == [1])
    alarms.outside = [ServerAlarm("OTHER", "")]
    #expect(alarms.update([lower], at: 2).map(\.sinceUnixNano) == [1, 2])
    alarms.outside = []
    #expect(alarms.update([], at: 3) == [])
    #expect(alarms.update([low], at: 4).map(\.sinceUnixNano) == [4])
  }

  @Test func `a clock has to be wrong without interruption to raise an alarm`() {
    var alarms = RaisedAlarms()
    let fault = ServerAlarm("CLOCK", "")
    let raised = [fault, nil, fault, fault].enumerated().map { step, found in
      alarms.lasting(clockFault: found, at: .zero + UInt64(step) * RaisedAlarms.clockAlarmDelay)
    }
    #expect(raised == [nil, nil, nil, fault])
  }

  @Test func `damage raises an alarm until its file is repaired or deleted`() {
    var files = DamagedFiles()
    for file in ["d", "c", "b", "a"] { files.cannotRepair(file) }
    files.repairEnded("a", hasOutcome: false)
    files.repairEnded("b", hasOutcome: true)
    #expect(files.alarm { $0 != "c" }?.message.hasSuffix("damaged: a, d") == true)
    #expect(files.alarm { _ in false } == nil)
  }

  @Test func `a read catches up only with what was forwarded before it began`() {
    let progress = ForwardedProgress()
    progress.acknowledged(through: 7)
    progress.acknowledged(through: 3)
    var isAhead = [progress.isAhead(of: 7), progress.isAhead(of: 8)]
    progress.acknowledgedNamed()
    let early = progress.mark
    progress.acknowledgedNamed()
    for mark in [early, progress.mark, early] {
      progress.caughtUp(with: mark)
      isAhead.append(progress.isAhead(of: 8))
    }
    #expect(isAhead == [true, false, true, false, false])
  }

  @Test func `readers are told once that a log has begun to expire`() {
    let logs = ExpiringLogs()
    let versions = [false, true, true, false, true].map { expires in
      logs.note([1]) { _ in expires }
      return logs.version
    }
    #expect(versions == [0, 1, 1, 1, 2])
  }

  @Test func `the timer moves only to an earlier deadline`() {
    let loop = EmbeddedEventLoop()
    let timer = DeadlineTimer(on: loop)
    var fired: [UInt64] = []
    func arm(_ due: UInt64) { timer.arm(for: .zero + due) { fired.append(due) } }
    for due: UInt64 in [20, 10, 30] { arm(due) }
    loop.advanceTime(by: .nanoseconds(40))
    arm(50)
    loop.advanceTime(by: .nanoseconds(40))
    arm(90)
    timer.cancel()
    loop.advanceTime(by: .nanoseconds(40))
    #expect(fired == [10, 50])
  }

  @Test func `jobs of a tick keep their order, and an endless chain lets other tasks run`() {
    let loop = EmbeddedEventLoop()
    let queue = TickQueue.of(loop)
    var ran: [Int] = []
    queue.runAdded { TickQueue.of(loop).add { ran.append(1) } }
    queue.add { ran.append(2) }
    queue.runAdded { queue.add { ran.append(3) } }
    #expect(ran == [1])
    func chain() {
      guard !ran.contains(0), ran.count < 100 else { return }
      ran.append(4)
      queue.add(chain)
    }
    queue.add(chain)
    loop.assumeIsolated().execute { ran.append(0) }
    loop.run()
    #expect(ran == [1, 2, 3, 4, 4, 4, 4, 0])
  }

  @Test func `a wait for a status ends with its condition, its limit or the server`() {
    let (loop, published) = (EmbeddedEventLoop(), PublishedStatus())
    var ended: [UInt64] = []
    for term: UInt64 in 1...3 {
      published.wait(on: loop, within: term == 2 ? .seconds(1) : nil) { $0.term == term }
        .assumeIsolated().whenSuccess { ended.append(term) }
    }
    var status = RaftStatus()
    status.term = 1
    #expect(published.replace(with: status, of: NodeID(low: 1)) == RaftStatus())
    published.wakeWaiters(all: false)
    #expect(ended == [1])
    loop.advanceTime(by: .seconds(1))
    #expect(ended == [1, 2])
    published.wakeWaiters(all: true)
    #expect(ended == [1, 2, 3])
  }

  @Test func `too many waiting reads are reported once`() {
    let requests = PendingRequests()
    _ = requests.add(.init { _ in })
    let reports: [Bool] = [1, 0, 0].map { requests.shouldReportReads(over: $0) }
    #expect(reports == [false, true, false])
  }

  @Test func `a stop leaves a started command unknown, and refuses later requests`() async {
    let requests = PendingRequests()
    var outcomes: [CommandOutcome] = []
    for _ in 0..<2 {
      let outcome = await withCheckedContinuation { caller in
        let command = QueuedCommand(nil) { _ in }
        command.caller = .init { caller.resume(returning: $0) }
        requests.enqueue(command)
        requests.abandon(term: 3, index: 9)
      }
      outcomes.append(outcome)
    }
    #expect(outcomes == [.unknown(term: 3, index: 9), .refused(.raft(.notLeader(nil)))])
    var ends: [UInt64?] = []
    _ = requests.add(.init { ends.append($0) })
    #expect(ends == [nil])
  }
}
