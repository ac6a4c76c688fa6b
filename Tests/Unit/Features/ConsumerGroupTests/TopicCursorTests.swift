import ClusterProtocol
import LogState
import TestReplicas
import Testing

@testable import Replication

@Suite struct TopicCursorTests {
  private func commit(_ offsets: [UInt64]) -> CursorChange {
    var change = CursorChange(name: "c", nextOffset: 0)
    change.topic = (0, offsets)
    return change
  }

  @Test func `a commit covers partitions that were added while it waited`() throws {
    var table = CursorTable()
    for cursor in try commit([5]).applied(toPartitions: [1, 2], in: table, revision: 1) {
      table.apply(cursor)
    }
    #expect(table.firstNeeded == [1: 5, 2: 0])
    #expect(table.count == 1)
    #expect(table.offsetUse.count == 1)
  }

  @Test func `further partitions have the limit of offsets`() throws {
    var (budget, cursor) = (CursorBudget(CursorTable(), SubjectLimits()), CursorState())
    cursor.isInFurtherPartition = true
    for _ in 0..<CursorTable.maxOffsets { _ = try budget.admit(cursor, by: "") }
    #expect(throws: CursorRefusal.tooManyOffsets) { _ = try budget.admit(cursor, by: "") }
    _ = try budget.admit(CursorState(), by: "")
  }

  @Test func `a topic's commit needs room, and shares no entry with one of its partitions`() throws
  {
    let state = try Group(1)[1].latest
    let bytes = commit([0, 0]).stateBytes
    #expect(bytes == 82)
    let queue = CursorQueue()
    queue.add(commit([0]), 1)
    queue.add(CursorChange(name: "c", nextOffset: 0), 2)
    queue.add(commit([0]), 3)
    for id: UInt64 in 1...3 {
      let taken = queue.takeEntry(after: state, table: state.cursors).outcomes.map(\.id)
      #expect(taken == [id])
    }
  }
}
