import ClusterProtocol
import LogState
import Testing

@Suite struct SequenceTableTests {
  private static let key = ProducerSequence.Key(log: 3, producer: 7, subject: "a")

  private func change(
    _ batches: [UInt64], of key: ProducerSequence.Key = key, epoch: UInt32 = 0, at time: UInt64 = 1
  ) -> ProducerBatches {
    var change = ProducerBatches(key)
    (change.batches, change.epoch, change.idleFrom) = (batches, epoch, time)
    return change
  }

  private func verdict(
    _ table: SequenceTable, _ sequence: UInt64, count: UInt64 = 2, epoch: UInt32 = 0
  )
    -> ProducerTable.Verdict
  {
    table[Self.key].validate(ProducerStamp(id: 7, epoch: epoch, sequence: sequence), count: count)
  }

  @Test
  func `the last five batches keep their offsets, and no other counts as stored unless it is`() {
    let table = SequenceTable((0..<6 as Range<UInt64>).map { change([2 * $0, 2, 100 * $0]) })
    #expect(verdict(table, 0) == .refuse(.tooOld))
    #expect(verdict(table, 2) == .duplicate(offset: 100))
    #expect(verdict(table, 12) == .append)
    for sequence in [1, 11, 13, (1 << 31) - 10] as [UInt64] {
      #expect(verdict(table, sequence) == .refuse(.gap(expected: 12)))
    }
    #expect(verdict(table, 10, count: 3) == .refuse(.gap(expected: 12)))
  }

  @Test func `sequence numbers wrap within a batch`() {
    let last: UInt64 = (1 << 31) - 1
    var table = SequenceTable([change([last, 2, 50])])
    #expect(verdict(table, 1) == .append)
    table.apply(change([table[Self.key].next(in: 0), 2, 52]))
    #expect(verdict(table, last) == .duplicate(offset: 50))
    #expect(verdict(table, 1) == .duplicate(offset: 52))
    #expect(verdict(table, last - 2) == .refuse(.tooOld))
    #expect(verdict(table, 4) == .refuse(.gap(expected: 3)))
  }

  @Test func `a higher epoch begins at 0, and fences the lower ones`() {
    var table = SequenceTable([change([0, 2, 0])])
    #expect(verdict(table, 0, epoch: 4) == .append)
    #expect(verdict(table, 2, epoch: 4) == .refuse(.gap(expected: 0)))
    table.apply(change([0, 2, 9], epoch: 4))
    #expect(verdict(table, 0, epoch: 4) == .duplicate(offset: 9))
    #expect(verdict(table, 2) == .refuse(.fenced(epoch: 4)))
  }

  @Test
  func `producers are counted and found by age, also after a checkpoint and a log's deletion`() {
    let other = ProducerSequence.Key(log: 4, producer: 7, subject: "b")
    let written = SequenceTable([
      change([0, 2, 0]), change([0, 1, 0], of: other, at: 2), change([2, 2, 2], at: 3),
    ])
    for var table in [written, SequenceTable(written.states)] {
      #expect(table.idlest()?.key == other && table.idlest(of: "a") == written[Self.key])
      table.removeAll(of: 3)
      #expect(verdict(table, 4) == .refuse(.unknown))
      #expect(table.idlest(of: "a") == nil && table.subjects["a"] == 0 && table.subjects["b"] == 1)
      table.apply(ProducerBatches(other))
      #expect(table.count == 0 && table.idlest() == nil)
    }
  }

  @Test(arguments: [5, 50] as [UInt64])
  func `a topic's deletion visits none of its producers, and later steps free a few each`(
    _ producers: UInt64
  ) {
    let keys = (1...11 as ClosedRange<UInt64>).flatMap { log in
      (0..<producers).map { ProducerSequence.Key(log: log, producer: $0, subject: "a") }
    }
    var table = SequenceTable(keys.map { change([0, 1, 0], of: $0) })
    let rest = table.states.filter { $0.log == 11 }
    for log in 1...10 as ClosedRange<UInt64> { table.removeAll(of: log) }
    for hidden in stride(from: 10 * Int(producers), to: 0, by: -16) {
      #expect(table.hiddenCount == hidden && table.states == rest && !table[keys[0]].isKnown)
      #expect(table.count == rest.count && table.subjects["a"] == rest.count)
      table.sweep(16)
    }
    #expect(table.hiddenCount == 0 && table.idlest()?.key.log == 11)
    #expect(table.checkpointBytes == SequenceTable(rest).checkpointBytes)
  }
}
