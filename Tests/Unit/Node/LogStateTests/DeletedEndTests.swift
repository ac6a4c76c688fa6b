import ClusterProtocol
import CommitLog
import LogState
import Protobuf
import Testing

@Suite struct DeletedEndTests {
  /// The state after a truncation before offset 10 that has lacked its end, and then these entries.
  private func state(atLevel level: UInt32, after starts: [(offset: UInt64, end: UInt64)]) throws
    -> ReplicatedState
  {
    var state = ReplicatedState(tail: LogTail(), members: [])
    func apply(_ kind: FrameKind, _ body: [UInt8]) throws {
      let batch = FrameBatch()
      batch.append(kind, body, behind: state.tail, term: 1, clock: 1)
      state.apply(PendingEntry(header: batch.last, body: body))
      state = try ReplicatedState(serialized: state.serialized())
    }
    var raise = LevelEntry()
    raise.level = level
    try apply(.level, raise.serialized())
    for (offset, end) in [(10, 0)] + starts {
      var start = LogStart(offset: offset, index: 0, cause: .request)
      start.deletedEnd = end
      try apply(.logStart, start.serialized())
    }
    return state
  }

  @Test func `a later entry adds where a truncation ends, and is no new truncation`() throws {
    let state = try state(atLevel: FeatureLevel.lateDeletedEnds, after: [(10, 77), (10, 88)])
    #expect(state.deletions.deletedEnd(of: 0) == 77)
    #expect(state.deletions.logs(trimmedAfter: state.tail.nextIndex - 3).isEmpty)
  }

  @Test func `the end of an earlier truncation does not hide the losses of a later one`() throws {
    let state = try state(atLevel: FeatureLevel.lateDeletedEnds, after: [(15, 0), (10, 77)])
    #expect(state.deletions.deletedEnd(of: 0) == nil)
  }

  @Test func `at level 7 all servers ignore a late end, as version 1.2 does`() throws {
    #expect(try state(atLevel: 7, after: [(10, 77)]).deletions.deletedEnd(of: 0) == nil)
  }
}
