/// A text table with headings and aligned columns.
package struct Table {
  package enum Alignment: Sendable { case left, right }

  private let columns: [(title: String, alignment: Alignment)]
  private var rows: [[String]] = []

  package init(_ columns: [(title: String, alignment: Alignment)]) {
    self.columns = columns
  }

  package mutating func add(_ row: [String]) {
    precondition(row.count == columns.count, "\(row.count) cells, \(columns.count) columns")
    rows.append(row)
  }

  /// The table's lines, without trailing spaces. Control characters in cells are escaped.
  package var text: String {
    let shown = [columns.map(\.title)] + rows.map { $0.map { $0.escaping(\.isControl) } }
    let widths = columns.indices.map { column in shown.map { $0[column].count }.max() ?? 0 }
    return shown.map { row in
      var line = ""
      for (column, cell) in row.enumerated() {
        let blanks = String(repeating: " ", count: widths[column] - cell.count)
        line += columns[column].alignment == .left ? cell + blanks : blanks + cell
        if column < row.count - 1 { line += "  " }
      }
      while line.last == " " { line.removeLast() }
      return line + "\n"
    }.joined()
  }
}
