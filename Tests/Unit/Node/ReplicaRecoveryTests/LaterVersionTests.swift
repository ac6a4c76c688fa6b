import LogState
import Raft
import CommitLog
import Replication
import SimulatedDisk
import TestReplicas
import Testing

/// Entries of a kind that only later versions know. A server that skipped them would have another
/// state than the others.
@Suite struct LaterVersionTests {
  private let kind = FrameKind(rawValue: 99)

  private func entry(_ kind: FrameKind, behind tail: LogTail) -> FrameBatch {
    let batch = FrameBatch()
    batch.begin(
      kind: kind, index: tail.nextIndex, term: 5, baseOffset: tail.nextOffset, logTime: 1,
      commitMark: tail.nextIndex - 1, maxTimestampSoFar: 0)
    batch.end()
    return batch
  }

  @Test func `a follower that gets an entry of an unknown kind stops, and does not write it`()
    throws
  {
    let group = try Group()
    let leader = try #require(group.leader)
    let follower = group[leader == 1 ? 2 : 1]
    let tail = follower.latest.tail
    let batch = entry(kind, behind: tail)
    let request = AppendRequest(
      term: 5, session: 1, previous: LogPosition(term: tail.lastTerm, index: tail.nextIndex - 1),
      commit: 0)
    let packet = Packet(
      .append(request), frames: batch.copy(from: tail.nextIndex, through: tail.nextIndex))
    let effects = follower.receive(packet, from: group[leader].id, at: group.now)
    let error = effects.compactMap { if case .diskFailed(let error) = $0 { error } else { nil } }
    #expect(
      error == [
        .unsupportedFormat(file: "entry \(tail.nextIndex) of the log", found: 99, supported: 12)
      ])
    #expect(follower.core.isFenced)
    #expect(follower.latest.tail.nextIndex == tail.nextIndex)
  }

  @Test func `a server whose log has an entry of an unknown kind does not start`() throws {
    let single = try Single()
    let batch = entry(kind, behind: single.replica.engine.tail)
    #expect(single.replica.engine.write([batch], committed: 0).error == nil)
    #expect(throws: CommitLogError.self) {
      _ = try Single.open(single.disk.afterPowerCutOfNothing())
    }
  }
}
