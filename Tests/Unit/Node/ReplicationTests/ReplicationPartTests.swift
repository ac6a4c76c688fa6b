import CommitLog
import LogState
import Raft
import TestReplicas
import Testing

@testable import Replication

@Suite struct ReplicationPartTests: PartSuite {
  private let snapshot = StateSnapshot(
    session: 1, position: LogPosition(term: 2, index: 9), bytes: [1, 2, 3])

  private func chunk(from start: UInt64, session: UInt64 = 1) -> SnapshotChunk {
    SnapshotChunk(
      term: 3, session: session, position: snapshot.position, start: start, isLast: start > 0)
  }

  @Test func `a snapshot is read once, and is sent in chunks of the newest session`() {
    var sender = SnapshotSender(chunkBytes: 2)
    func send(_ session: UInt64, from start: UInt64) -> [ReplicaEffect] {
      sender.send(to: node(2), session: session, from: start, term: 3)
    }
    expect(send(1, from: 0), [.snapshotNeeded(node(2)), .readSnapshot(for: node(2), session: 1)])
    expect(send(2, from: 0), [])
    sender.read(snapshot, for: node(2), session: 2)
    expect(
      send(2, from: 0),
      [.send(Packet(.snapshot(chunk(from: 0, session: 2)), frames: [1, 2]), to: node(2))])
    expect(
      send(2, from: 2),
      [.send(Packet(.snapshot(chunk(from: 2, session: 2)), frames: [3]), to: node(2))])
    expect(send(2, from: 3), [])
    sender.keep { _, _ in false }
    for _ in 0..<2 {
      expect(send(2, from: 0), [.snapshotNeeded(node(2)), .readSnapshot(for: node(2), session: 2)])
      sender.readFailed()
    }
  }

  @Test func `only the next chunk of the same session continues a snapshot`() {
    var receiver = SnapshotReceiver()
    expect(receiver.receive(chunk(from: 0), [1, 2]), .acknowledge(session: 1, received: 2))
    for other in [chunk(from: 1), chunk(from: .max), chunk(from: 2, session: 2)] {
      expect(receiver.receive(other, [9]), .ignore)
    }
    expect(receiver.receive(chunk(from: 2), [3]), .install(snapshot))
    expect(receiver.receive(chunk(from: 2), [3]), .ignore)
  }

  @Test func `a postponed snapshot is acknowledged until it is installed, once`() {
    var receiver = SnapshotReceiver()
    receiver.postpone(snapshot, at: .zero)
    expect(
      receiver.resume(mayInstall: false, lacksSpace: false), .acknowledge(session: 1, received: 3))
    expect(receiver.resume(mayInstall: true, lacksSpace: false), .install(snapshot))
    expect(receiver.resume(mayInstall: true, lacksSpace: false), .ignore)

    // A lack of space ends the acknowledgements until the next snapshot, but does not prevent the installation.
    for _ in 0..<2 {
      receiver.postpone(snapshot, at: .zero)
      expect(
        receiver.resume(mayInstall: false, lacksSpace: false), .acknowledge(session: 1, received: 3)
      )
      expect(receiver.resume(mayInstall: false, lacksSpace: true), .ignore)
      expect(receiver.resume(mayInstall: false, lacksSpace: false), .ignore)
    }
    expect(receiver.resume(mayInstall: true, lacksSpace: true), .install(snapshot))
  }

  @Test func `a follower gets two reads from disk at a time, and only durable entries`() throws {
    let engine = try Group(1)[1].engine
    var sender = EntrySender(maxBytes: 1)
    for number: UInt64 in [2, 3, 2] { sender.schedule(node(number)) }
    for number: UInt64 in [3, 2] {
      expect(sender.nextFollower(), node(number))
      expect(try sender.frames(1...1, for: node(number), durable: 0, engine) { _, _ in }?.last, nil)
      for mayContinue in [true, false] {
        expect(try sender.frames(1...5, for: node(number), durable: 1, engine) { _, _ in }?.last, 1)
        expect(sender.mayContinue, mayContinue)
      }
    }
    expect(sender.nextFollower(), nil)
  }

  @Test func `commits are stalled five seconds after the last progress`() {
    var watch = CommitWatch()
    watch.note(commit: 1, lastIndex: 5, isLeader: true, at: ms(0))
    for time in [ms(1_000), ms(2_000)] {
      watch.note(commit: 2, lastIndex: 5, isLeader: true, at: time)
    }
    expect([ms(5_999), ms(6_000)].map(watch.isStalled), [false, true])
    watch.note(commit: 2, lastIndex: 5, isLeader: false, at: ms(6_000))
    expect(watch.isStalled(at: ms(60_000)), false)
  }

  @Test func `a truncation undoes entries in the latest state, and a commit applies the others`()
    throws
  {
    let (group, leader) = try Group.withLogs(1)
    var states = ReplicaStates(applied: group[leader].applied)
    let first = states.applied.position.index + 1
    group[leader].onEntry = { entry, isApplied in if isApplied { states.append(entry) } }
    for _ in 0..<3 { group.append(to: [nil]) }
    states.truncate(from: first + 2)
    var effects: [ReplicaEffect] = []
    _ = states.apply(through: first, &effects)
    expect(effects, [.committed(index: first, end: 1)])
    expect([states.applied.tail.nextOffset, states.latest.tail.nextOffset], [1, 2])
  }
}
