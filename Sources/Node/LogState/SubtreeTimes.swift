import CommitLog

/// The highest timestamp below each root of a log's parts, kept once the log has had a record from the future.
///
/// A part usually has the highest timestamp of the whole log up to it. One record from the year 2100 would then make all later
/// parts match every search, even after its deletion. With these, a part has only that of itself and the parts that it links to.
struct SubtreeTimes: Equatable, Sendable {
  /// How far a record may be ahead of its append without changing anything, in nanoseconds.
  private static let tolerance: UInt64 = 5 * 60 * 1_000_000_000

  /// Empty, or one for each root. Each is at least the true one.
  private(set) var ofRoots: [UInt64] = []

  init(_ ofRoots: [UInt64] = []) { self.ofRoots = ofRoots }

  /// That of the parts to which the next one links; nil if none are kept.
  func ofNextLinks(in tree: borrowing PartTree) -> UInt64? {
    ofRoots.isEmpty ? nil : ofRoots.suffix(tree.nextLinks.count).max() ?? 0
  }

  static func isAhead(_ part: PartHeader) -> Bool { part.maxTimestamp > part.logTime &+ tolerance }

  /// Call before `tree` gets the part.
  /// - Parameter highest: the highest timestamp of the earlier parts.
  mutating func add(_ part: PartHeader, to tree: borrowing PartTree, highest: UInt64) {
    if ofRoots.isEmpty { ofRoots = Array(repeating: highest, count: tree.roots.count) }
    ofRoots.removeLast(min(ofRoots.count, Int(part.linkCount)))
    ofRoots.append(part.maxTimestamp)
  }
}
