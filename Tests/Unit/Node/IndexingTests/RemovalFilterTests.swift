import CommitLog
import Testing

@testable import Indexing

@Suite struct RemovalFilterTests {
  @Test(arguments: [0, 1, 64, 1_000, 1 << 23, 1 << 40] as [UInt64])
  func `a filter agrees with its deletion vector, in a range of any size`(_ count: UInt64) {
    let range: Range<UInt64> = 100..<100 + count
    let starts: [UInt64] = [50, 98, 100 + count / 3, 100 + count / 2, 99 + count, 200 + count]
    let removed = DeletionVector(starts.sorted().map { DeletionVector.Run($0..<$0 + 3, bytes: 3) })
    let filter = RemovalFilter(removed, in: range)
    let offsets: [UInt64] = starts.flatMap { $0 - 2..<$0 + 5 }
    #expect(offsets.filter(filter.contains) == offsets.filter(removed.contains))
  }
}
