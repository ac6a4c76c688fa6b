import ClusterProtocol
import CommitLog
import LogState
import Protobuf
import Testing

@Suite struct LeaderEpochTests {
  /// Seconds since 2020.
  private static let day: Int32 = 200_000_000

  private var state = ReplicatedState(tail: LogTail(), members: [])
  private var epochs: LeaderEpochs { state.histories.leaderEpochs(of: nil) }

  private mutating func apply(
    _ kind: FrameKind, _ body: [UInt8] = [], jump: UInt64 = 0, second: Int32
  ) {
    let batch = FrameBatch()
    let clock = (1_577_836_800 + UInt64(second)) * 1_000_000_000 + state.tail.nextIndex
    batch.append(
      kind, body, behind: state.tail, term: max(1, state.tail.lastTerm) + jump, clock: clock)
    state.apply(PendingEntry(header: batch.last, body: body))
  }

  private mutating func upgrade(second: Int32) {
    apply(.level, LevelEntry(FeatureLevel.current).serialized(), second: second)
  }

  private mutating func restore(second: Int32) {
    apply(.noOperation, jump: 123_456, second: second)
  }

  @Test mutating func `each term has an epoch, and only a restore gives up records`() throws {
    upgrade(second: Self.day)
    apply(.noOperation, second: Self.day + 2)
    #expect(epochs.current == Self.day)
    apply(.noOperation, jump: 1, second: Self.day + 5)
    #expect(epochs.current == Self.day + 5 && epochs.firstLost(since: Self.day) == nil)
    restore(second: Self.day + 9)
    apply(.noOperation, jump: 1, second: Self.day + 12)
    state = try ReplicatedState(serialized: state.serialized())
    #expect(epochs.current == Self.day + 12)
    let lost = [-1, 0, 7, Self.day, Self.day + 8, Self.day + 9, Self.day + 12].map(epochs.firstLost)
    #expect(lost == [nil, nil, nil, 0, 0, nil, nil])
    #expect(!epochs.isAbandoned(0, of: Self.day) && epochs.isAbandoned(1, of: Self.day))
    #expect(epochs.isAbandoned(0, of: Self.day + 13))
  }

  @Test mutating func `a restore from before the upgrade ends all earlier epochs`() {
    apply(.noOperation, second: Self.day)
    restore(second: Self.day + 3)
    upgrade(second: Self.day + 5)
    #expect(epochs.current == Self.day + 5 && epochs.firstLost(since: Self.day + 1) == 0)
  }

  @Test mutating func `epochs rise within a second, and with a clock that is behind or far ahead`()
  {
    upgrade(second: Self.day)
    restore(second: Self.day)
    apply(.noOperation, jump: 1, second: 0)
    #expect(epochs.current == Self.day + 2)
    restore(second: 0)
    #expect(epochs.current == Self.day + 2 + 123_456)
    restore(second: .max)
    let late = epochs.current
    restore(second: .max)
    #expect(late > Self.day + 2 + 123_456 && epochs.current > late)
  }

  @Test mutating func `a consumer from a forgotten history goes back to the start`() {
    upgrade(second: Self.day)
    let batch = FrameBatch()
    batch.append(.noOperation, [], behind: state.tail, term: 1, clock: 0)
    var header = batch.last
    header.baseOffset = 5
    state.apply(PendingEntry(header: header))
    for second in 1...Int32(Histories.limit) + 1 { restore(second: Self.day + second) }
    #expect((0...3).map { epochs.firstLost(since: Self.day + $0) } == [0, 0, 5, 5])
  }
}
