import ClusterProtocol

/// Says which logs may have dead letters of which others, so that an erasure finds them. Part of the replicated state.
///
/// When a group writes a letter, the patterns of its source are noted for the letter's log. They stay until that log is deleted,
/// so they outlast the group, a change of its dead-letter log, and the records themselves. A route may lead to a log without such
/// letters; only their headers tell.
package struct LetterRoutes: Sendable, Equatable {
  /// Beyond so many patterns, a log that needs another one counts as having letters of all logs.
  private static let maxPatterns: Int = 10_000

  /// By the id of the log with the letters.
  private var sources: [UInt64: Set<String>] = [:]
  private var patternCount: Int = 0

  package init() {}

  init(_ saved: [LetterRoute]) {
    for route in saved { sources[route.log] = Set(route.sources) }
    patternCount = sources.values.reduce(0) { $0 + $1.count }
  }

  var saved: [LetterRoute] {
    sources.sorted { $0.key < $1.key }.map { (log, patterns) -> LetterRoute in
      var route: LetterRoute = LetterRoute()
      route.log = log
      route.sources = patterns.sorted()
      return route
    }
  }

  /// The ids of the logs that may have letters of the logs with this name, or this prefix with `*`. They ascend.
  package func logs(withLettersOf pattern: String) -> [UInt64] {
    sources.filter { $0.value.contains { Self.overlap($0, pattern) } }.keys.sorted()
  }

  /// Adds what these groups still know of their letters. Below feature level 12, there are no other routes.
  mutating func add(_ groups: GroupTable, _ logs: LogTable) {
    for group in groups.all where group.deadLetters > 0 {
      var ids: Set<UInt64> = Set((group.letters.waiting + group.letters.queue).map(\.log))
      if let current = logs.id(of: group.settings.deadLetterLog) { ids.insert(current) }
      for id in ids.sorted() where logs.name(of: id) != nil { add(group.source, to: id) }
    }
  }

  mutating func add(_ source: GroupSource, to log: UInt64) { add(Set(source.patterns), to: log) }

  private mutating func add(_ patterns: Set<String>, to log: UInt64) {
    let known: Set<String> = sources[log] ?? []
    guard !known.contains("*"), !known.isSuperset(of: patterns) else { return }
    var all: Set<String> = known.union(patterns)
    if patternCount + all.count - known.count > Self.maxPatterns { all = ["*"] }
    patternCount += all.count - known.count
    sources[log] = all
  }

  /// Forgets a deleted log. The logs with letters of its letters take over its sources.
  mutating func remove(_ log: UInt64, named name: String) {
    guard let patterns = sources.removeValue(forKey: log) else { return }
    patternCount -= patterns.count
    for heir in logs(withLettersOf: name) { add(patterns, to: heir) }
  }

  /// Whether two patterns may stand for the same log. All partitions of a topic count as one.
  private static func overlap(_ first: String, _ second: String) -> Bool {
    let left: Substring = first.prefix { $0 != "@" && $0 != "*" }
    let right: Substring = second.prefix { $0 != "@" && $0 != "*" }
    return left == right || first.hasSuffix("*") && right.hasPrefix(left)
      || second.hasSuffix("*") && left.hasPrefix(right)
  }
}
