package import CommitLog
package import LogState

/// Finds the entries that have records of a named log, by the links between its parts. It goes on where earlier searches have
/// ended, so a pass over a log reads each part's links once. Used on one thread, which may wait for the disk.
package final class PartFinder<D: Disk> {
  /// The place of one reader in a log.
  private struct Walk {
    /// The entry that was last searched for.
    var index: UInt64
    /// Lead to the parts from that entry on, the nearest last. `isOpened`: the links in the part follow it here.
    var ahead: [(link: PartLink, isOpened: Bool)] = []
  }

  /// For readers at different places of one log.
  private static var maxWalks: Int { 4 }
  private static var maxLogs: Int { 10_000 }

  private let parts: PartReader<D>
  /// By the id of the log, the least recently used first.
  private var walks: [UInt64: [Walk]] = [:]

  package init(_ engine: LogEngine<D>) { parts = PartReader(engine) }

  /// The first entry from `index` on that may have a part of the log; `.max` if none has. Deleted parts count while they are
  /// on this disk. If a live part cannot be read, the result is `index`, so that the reader meets the fault in its turn.
  private func entry(of log: NamedLog, from index: UInt64) -> UInt64 {
    guard let last = log.parts.roots.last, last.index >= index else { return .max }
    if walks.count >= Self.maxLogs { walks = [:] }
    var known: [Walk] = walks.removeValue(forKey: log.id) ?? []
    let nearest: Int? = known.indices.filter { known[$0].index <= index }
      .max { known[$0].index < known[$1].index }
    var walk: Walk = nearest.map { known.remove(at: $0) } ?? Walk(index: index)
    let found: UInt64? = advance(&walk, to: index, in: log)
    walks[log.id] = known.suffix(Self.maxWalks - 1) + [walk]
    return found ?? index
  }

  /// The same for several logs. Each has the result of its last search, or 0; `index` must not fall between calls.
  package func firstEntry(among logs: inout [(log: NamedLog, entry: UInt64)], from index: UInt64)
    -> UInt64
  {
    var first: UInt64 = .max
    for place in logs.indices where first > index {
      if logs[place].entry < index {
        logs[place].entry = entry(of: logs[place].log, from: index)
      }
      first = min(first, logs[place].entry)
    }
    return first
  }

  private func advance(_ walk: inout Walk, to index: UInt64, in log: NamedLog) -> UInt64? {
    func add(_ links: [PartLink]) {
      walk.ahead += links.reversed().prefix { $0.index >= index }.map { ($0, false) }
    }
    walk.index = index
    while walk.ahead.last?.link.index ?? .max < index { walk.ahead.removeLast() }
    if walk.ahead.isEmpty { add(Array(log.parts.roots)) }
    while let (link, isOpened) = walk.ahead.last, !isOpened, link.index > index {
      let links: [PartLink]?
      do { links = try parts.links(in: link, of: log.id) } catch { return nil }
      guard links != nil || link.endOffset <= log.offsets.lowerBound else { return nil }
      walk.ahead[walk.ahead.count - 1].isOpened = true
      add(links ?? [])
    }
    return walk.ahead.last?.link.index
  }
}

/// Names and prefixes that mean only named logs and their partitions, so that `PartFinder` leads to all their records.
package struct TopicList: Sendable {
  private let names: Set<String>
  private let prefixes: [String]

  /// Nil if they include the default log, which has no links, or a prefix that any number of topics may have.
  package init?(names: Set<String>, prefixes: [String]) {
    guard !names.contains(LogLabel.default.name),
      prefixes.allSatisfy({ LogTable.topic(ofPartition: $0) != nil })
    else { return nil }
    self.names = names
    self.prefixes = prefixes
  }

  /// A log that matches twice comes twice.
  package func logs(in table: LogTable) -> [NamedLog] {
    var found: [NamedLog] = names.sorted().compactMap { table[$0] }
    for prefix in prefixes {
      table.forEach(prefix) { log in
        found.append(log)
        return true
      }
    }
    return found
  }
}
