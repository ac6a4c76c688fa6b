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

  @Test
  mutating func `an epoch is the time of the upgrade or the restore, and is kept in checkpoints`()
    throws
  {
    upgrade(second: Self.day)
    apply(.noOperation, jump: 1, second: Self.day + 5)
    #expect(epochs.current == Self.day)
    restore(second: Self.day + 9)
    state = try ReplicatedState(serialized: state.serialized())
    #expect(epochs.current == Self.day + 9)
    let ends = [-1, 0, 7, Self.day - 1, Self.day, Self.day + 5, Self.day + 9].map(epochs.end)
    #expect(ends == [.open, .open, .open, .unknown, .before(0), .unknown, .open])
  }

  @Test
  mutating func `a restore before the upgrade, which a server may not remember, has no epoch`() {
    apply(.noOperation, second: Self.day)
    restore(second: Self.day + 1)
    upgrade(second: Self.day + 2)
    #expect(epochs.current == Self.day + 2 && epochs.end(of: Self.day + 1) == .unknown)
  }

  @Test mutating func `epochs rise within a second, and with a clock that is behind or far ahead`()
  {
    upgrade(second: Self.day)
    restore(second: Self.day)
    #expect(epochs.current == Self.day + 1)
    restore(second: 0)
    #expect(epochs.current == Self.day + 1 + 123_456)
    restore(second: .max)
    let late = epochs.current
    restore(second: .max)
    #expect(late > Self.day + 1 + 123_456 && epochs.current > late)
  }

  @Test mutating func `the epoch of a forgotten history is unknown`() {
    upgrade(second: Self.day)
    for second in 1...Int32(Histories.limit) + 1 { restore(second: Self.day + second) }
    let ends = (0...3).map { epochs.end(of: Self.day + $0) }
    #expect(ends == [.unknown, .unknown, .before(0), .before(0)])
  }
}
