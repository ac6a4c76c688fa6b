internal import Foundation
internal import LogAPI

/// Changes settings in a configuration file, and keeps the rest of it.
package enum ConfigurationEditor {
  /// The text of the file at `path` with these values, by key. An empty value removes its setting.
  package static func text(
    of path: String, setting values: [String: String]
  ) throws(ConfigurationError) -> String {
    let file: ConfigurationFile = try .init(path)
    let others: [String: ConfigurationFile.Entry] = file.entries.filter { values[$0.key] == nil }
    var kept: [Substring] = TypedText.lines(file.text)
    for start in Set(values.keys.compactMap { file.entries[$0]?.line }).sorted(by: >)
    where (1...kept.count).contains(start) {
      kept.removeSubrange(extent(from: start - 1, in: kept))
    }
    while kept.last?.isEmpty == true { kept.removeLast() }
    let edited: String = kept.map { "\($0)\n" }.joined() + lines(values)
    let expected: [String: String] = others.mapValues(\.text).merging(
      values.filter { !$0.value.isEmpty }
    ) { $1 }
    if let result = try? ConfigurationFile(path, text: edited),
      result.entries.mapValues(\.text) == expected, result.mistakes.count <= file.mistakes.count
    {
      return edited
    }
    // Several settings in one line, as in JSON. Only the comments are lost.
    return others.sorted { $0.key < $1.key }.map { key, entry in
      let list: String? = entry.items.map { "[\($0.map(quoted).joined(separator: ", "))]" }
      return "\(key): \(list ?? (entry.isNull ? entry.text : quoted(entry.text)))\n"
    }.joined() + lines(values)
  }

  /// One line for each setting that has a value.
  package static func lines(_ values: [String: String]) -> String {
    Setting.all.compactMap { setting in
      values[setting.key].flatMap { $0.isEmpty ? nil : "\(setting.key): \(quoted($0))\n" }
    }.joined()
  }

  private static func quoted(_ text: String) -> String { "'\(text.replacing("'", with: "''"))'" }

  /// A key's line, and those that continue its value: deeper ones, and a list's items.
  private static func extent(from start: Int, in lines: [Substring]) -> Range<Int> {
    let depth: Int = lines[start].prefix { $0 == " " }.count
    let rest: ArraySlice<Substring> = lines[(start + 1)...].prefix { line in
      line.prefix { $0 == " " }.count > depth || line.dropFirst(depth).hasPrefix("- ")
    }
    return start..<start + 1 + rest.count
  }
}
