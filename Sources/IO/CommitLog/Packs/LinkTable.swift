/// The directory of a pack with links that lies before a sorted one, so that no links lead into it. Made by a scan of its headers.
final class LinkTable: CachedValue, @unchecked Sendable {
  typealias Row = (log: UInt64, link: PartLink)

  /// By log and offset.
  fileprivate let rows: [Row]
  /// Why some pieces are missing.
  let fault: CommitLogError?

  override var memoryBytes: Int { rows.capacity * MemoryLayout<Row>.stride }

  fileprivate init(_ rows: [Row], fault: CommitLogError?) {
    (self.rows, self.fault) = (
      rows.sorted { ($0.log, $0.link.endOffset) < ($1.log, $1.link.endOffset) }, fault
    )
  }

  func links(of log: UInt64) -> ArraySlice<Row> {
    rows[
      rows.indices.firstMatch {
        rows[$0].log >= log
      }..<rows.indices.firstMatch { rows[$0].log > log }]
  }
}

extension PackLoader {
  func links(of pack: Pack<File>) throws(CommitLogError) -> LinkTable {
    try value(.init(.links, pack.id, 0)) { () throws(CommitLogError) in
      var (rows, none, fault): ([LinkTable.Row], [UInt8], CommitLogError?) = ([], [], nil)
      let region: ReadRegion = ReadRegion(capacity: 0)
      var next: UInt64 = pack.header.firstIndex
      var laterRows: Range<Int> = pack.header.rows
      while next <= pack.header.lastIndex {
        do throws(CommitLogError) {
          next = try pack.readLinked(
            next...pack.header.lastIndex, region, now: .max, into: &none, .max
          ) { piece in
            rows.append((piece.part.log, piece.link))
            return false
          }
        } catch {
          guard case .corrupt = error else { throw error }
          fault = error
          if pack.segment == nil {
            // Millions of entries without a piece may follow, and each would fail in the same way.
            var key: UInt64 = 0
            while key <= next, let number = laterRows.popFirst() {
              key = (try? pack.row(number, region, want: 4096))?.key ?? 0
            }
            next = key > next ? key - 1 : pack.header.lastIndex
          }
        }
        next += 1
      }
      let table: LinkTable = LinkTable(rows, fault: fault)
      if fault == nil { pack.note(logs: LogSet(ascending: table.rows.lazy.map { $0.log })) }
      return table
    }
  }
}
