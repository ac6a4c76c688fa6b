/// Suggests the known name that is closest to a mistyped one.
package enum Nearest {
  /// The name with the lowest edit distance to `word`; nil if even this name differs too much.
  package static func name(to word: String, among names: [String]) -> String? {
    guard word.utf8.count <= 32 else { return nil }
    let lowered = word.lowercased()
    let ranked = names.map { (name: $0, edits: edits(from: lowered, to: $0)) }
    guard let best = ranked.min(by: { $0.edits < $1.edits }),
      best.edits * 2 <= max(word.utf8.count, 2)
    else { return nil }
    return best.name
  }

  /// The name that `word` is, but for case, underscores and a slip of the fingers. Stricter than `name(to:among:)`, for
  /// words that may also be meant for another program.
  package static func misspelt(as word: String, among names: [String]) -> String? {
    func letters(_ text: String) -> String { text.lowercased().filter { $0 != "_" } }
    guard word.utf8.count <= 64 else { return nil }
    let typed = letters(word)
    return names.filter { typed.utf8.count <= $0.utf8.count + 2 }.map {
      (name: $0, edits: edits(from: typed, to: letters($0)))
    }
    .filter { $0.edits <= ($0.name.count < 6 ? 1 : 2) }.min { $0.edits < $1.edits }?.name
  }

  /// Levenshtein distance in bytes.
  private static func edits(from one: String, to other: String) -> Int {
    let target = Array(other.utf8)
    var row = Array(0...target.count)
    for (position, byte) in one.utf8.enumerated() {
      var diagonal = row[0]
      row[0] = position + 1
      for column in target.indices {
        let replaced = diagonal + (target[column] == byte ? 0 : 1)
        diagonal = row[column + 1]
        row[column + 1] = min(replaced, row[column] + 1, diagonal + 1)
      }
    }
    return row[target.count]
  }
}
