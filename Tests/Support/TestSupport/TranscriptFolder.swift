import Foundation

/// Scenarios as text files that can be read and reviewed: commands, each followed by what the servers do.
///
/// Output begins with `|`, comments begin with `#`, and all other lines are commands. With DISTLOG_REWRITE=1 the files are
/// rewritten, so that a change shows as a diff.
package struct TranscriptFolder: Sendable {
  private let path: String

  /// - Parameter path: within the repository.
  package init(_ path: String) { self.path = Programs.repository + "/" + path }

  package var names: [String] {
    let found = (try? FileManager.default.contentsOfDirectory(atPath: path)) ?? []
    return found.filter { $0.hasSuffix(".txt") }.sorted()
  }

  /// Returns the file's text, and the text that its commands give now.
  package func run(_ name: String, _ perform: (String) throws -> [String]) throws -> (
    kept: String, now: String
  ) {
    let kept = try String(contentsOfFile: path + "/" + name, encoding: .utf8)
    var now = ""
    for line in kept.split(separator: "\n", omittingEmptySubsequences: false)
    where !line.hasPrefix("|") {
      now += line + "\n"
      guard !line.isEmpty, !line.hasPrefix("#") else { continue }
      for happened in try perform(String(line)) { now += "| \(happened)\n" }
    }
    // After the last newline, `split` finds an empty line.
    while now.hasSuffix("\n\n") { now.removeLast() }
    if Programs.environment("DISTLOG_REWRITE") != nil {
      try now.write(toFile: path + "/" + name, atomically: true, encoding: .utf8)
    }
    return (kept, now)
  }
}
