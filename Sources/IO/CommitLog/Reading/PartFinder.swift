/// A named log in a series of searches for its next entry.
package struct SearchedLog {
  package let parts: PartTree
  fileprivate let start: UInt64
  /// The result of the last search.
  fileprivate var entry: UInt64 = 0

  package init(_ parts: PartTree, from start: UInt64) { (self.parts, self.start) = (parts, start) }
}

/// Finds the entries that have records of a named log, by the links between its parts. It goes on where earlier searches have
/// ended, so a pass over a log reads each part's links once. Used on one thread, which may wait for the disk.
final class PartFinder<D: Disk> {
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

  init(_ parts: PartReader<D>) { self.parts = parts }

  /// The first entry from `index` on that may have a part of the log; `.max` if none has. Deleted parts count while they are
  /// on this disk. If a live part cannot be read, the result is `index`, so that the reader meets the fault in its turn.
  /// Throws only `needsStore`.
  private func entry(of log: SearchedLog, from index: UInt64) throws(CommitLogError) -> UInt64 {
    guard let last = log.parts.roots.last, last.index >= index else { return .max }
    if walks.count >= Self.maxLogs { walks = [:] }
    var known: [Walk] = walks.removeValue(forKey: log.parts.log) ?? []
    let nearest: Int? = known.indices.filter { known[$0].index <= index }
      .max { known[$0].index < known[$1].index }
    var walk: Walk = nearest.map { known.remove(at: $0) } ?? Walk(index: index)
    let found: UInt64? = try advance(&walk, to: index, in: log)
    walks[log.parts.log] = known.suffix(Self.maxWalks - 1) + [walk]
    return found ?? index
  }

  /// The same for several logs. `index` must not fall between calls.
  func firstEntry(among logs: inout [SearchedLog], from index: UInt64) throws(CommitLogError)
    -> UInt64
  {
    var first: UInt64 = .max
    for place in logs.indices where first > index {
      if logs[place].entry < index {
        logs[place].entry = try entry(of: logs[place], from: index)
      }
      first = min(first, logs[place].entry)
    }
    return first
  }

  private func advance(_ walk: inout Walk, to index: UInt64, in log: SearchedLog)
    throws(CommitLogError) -> UInt64?
  {
    func add(_ links: [PartLink]) {
      walk.ahead += links.reversed().prefix { $0.index >= index }.map { ($0, false) }
    }
    walk.index = index
    while walk.ahead.last?.link.index ?? .max < index { walk.ahead.removeLast() }
    if walk.ahead.isEmpty { add(Array(log.parts.roots)) }
    let search: PartSearch<D> = PartSearch(log.parts, parts)
    while let (link, isOpened) = walk.ahead.last, !isOpened, link.index > index {
      let links: [PartLink]?
      do throws(CommitLogError) {
        guard !search.isUnlinked(link) else {
          return try search.firstPacked(from: 0, near: index, through: link) { $0.index >= index }?
            .piece.index ?? link.index
        }
        links = try search.load(link)?.links
      } catch {
        guard error != .needsStore else { throw error }
        return nil
      }
      guard links != nil || link.endOffset <= log.start else { return nil }
      walk.ahead[walk.ahead.count - 1].isOpened = true
      add(links ?? [])
    }
    return walk.ahead.last?.link.index
  }
}
