import ClusterProtocol
import LogState
import Testing

@Suite struct CursorTableTests {
  private func add(_ names: [String], in logs: ClosedRange<UInt64>, to table: inout CursorTable) {
    for log in logs {
      for name in names {
        var cursor = CursorState()
        (cursor.name, cursor.log, cursor.revision, cursor.creator) = (name, log, 1, "s")
        table.apply(cursor)
      }
    }
  }

  @Test(arguments: [4, 40])
  func `a topic's deletion visits none of its offsets, and they are gone at once`(_ groups: Int) {
    let names = ["native"] + (0..<groups).map { "kafka:g\($0)" }
    var (table, rest) = (CursorTable(), CursorTable())
    add(names, in: 1...11, to: &table)
    add(names, in: 11...11, to: &rest)
    for log in 1...10 as ClosedRange<UInt64> { table.removeAll(of: log) }
    for hidden in stride(from: 10 * names.count, to: 0, by: -16) {
      #expect(table.hiddenCount == hidden && table == rest)
      #expect(table.count == 1 && table.creators == rest.creators)
      #expect(table.logs(ofGroup: "g1") == [11] && table.firstNeeded == [11: 0])
      #expect(table["native", of: 10] == nil && table.page("", after: "", of: 10, limit: 9).isEmpty)
      table.sweep(16)
    }
    #expect(table.hiddenCount == 0 && table == rest)
  }

  @Test func `offsets of deleted topics do not pile up`() {
    var table = CursorTable()
    for log in 1...20 as ClosedRange<UInt64> {
      add(["kafka:a", "kafka:b"], in: log...log, to: &table)
      table.removeAll(of: log)
      #expect(table.hiddenCount == 2)
    }
  }
}
