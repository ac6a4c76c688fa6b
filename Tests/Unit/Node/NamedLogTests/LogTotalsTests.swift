import ClusterProtocol
import CommitLog
import LogState
import Raft
import Testing

@Suite struct LogTotalsTests {
  @Test
  func `the totals of all logs follow appends, removals, truncations, settings and deletions`() {
    var (random, logs) = (SeededRandom(seed: 1), LogTable())
    for index: UInt64 in 1...1_000 {
      let name = "log-\(random.next() % 4)"
      guard let log = logs[name] else {
        logs.apply(logs.creation(of: name), in: index, at: 0)
        continue
      }
      var change = LogChange(of: log.id)
      let offset = log.offsets.randomElement(using: &random)
      switch (random.next() % 12, offset) {
      case (0, _): change.deletes = true
      case (1, let offset?): change.start = NamedLogStart(roughly: offset + 1)
      case (2...3, let offset?):
        change.removed = DeletionVector([.init(offset..<offset + 1, bytes: 1)]).encoded
      case (4, _):
        change.settings = log.settings
        change.settings?.index = log.isIndexed ? -1 : 1
      default:
        var part = PartHeader()
        (part.log, part.baseOffset) = (log.id, log.offsets.upperBound)
        (part.recordCount, part.length, part.bytesBefore) = (3, 100, log.totalBytes)
        logs.add(part, in: index)
      }
      if change != LogChange(of: log.id) { logs.apply(change, in: index, at: 0) }
      #expect(logs.records == logs.all.reduce(0) { $0 + $1.records }, "step \(index)")
      #expect(logs.recordsEver == logs.all.reduce(0) { $0 + $1.offsets.upperBound })
      #expect(logs.trimmed(fromEntry: 0).count == logs.all.count { $0.offsets.lowerBound > 0 })
      #expect(logs.hasRecords(log.id) == (logs[name]?.records ?? 0 > 0))
      #expect(logs.all.allSatisfy { logs.isIndexed($0.id) == $0.settings.isIndexed })
    }
  }
}
