/// Chooses which files of an index to merge next.
///
/// A file is merged with all later ones when those have three times its rows. So each row is rewritten once each time the index
/// grows fourfold, and a search reads about two files for each such step. A file is rewritten alone when half of its records are gone.
enum MergePolicy {
  struct File {
    let rows: UInt64
    let bytes: UInt64
    /// How many records it has rows of, and how many of those are left.
    let records: UInt64
    let remaining: UInt64
    /// Whether a sweep needs it to be rewritten.
    var isUnswept: Bool = false

    fileprivate var isHalfGone: Bool { rows > 0 && remaining <= records / 2 }
    /// What it adds to a merged file, at most about.
    fileprivate var neededBytes: UInt64 {
      remaining == 0 ? 0 : isHalfGone ? bytes / 2 : bytes
    }
  }

  enum Choice: Equatable {
    case nothing
    case merge(Range<Int>)
    case needsSpace
  }

  /// - Parameters:
  ///   - files: in the order of their offsets.
  ///   - space: the size that a new file may have. Only asked if there is work.
  static func choose(among files: [File], space: () -> UInt64) -> Choice {
    var candidates: [Range<Int>] = files.indices.filter {
      files[$0].isHalfGone || files[$0].isUnswept
    }.map { $0..<$0 + 1 }
    var later: UInt64 = files.reduce(0) { $0 + max(1, $1.rows) }
    for (place, file) in files.enumerated() {
      later -= max(1, file.rows)
      if later >= 3 * max(1, file.rows) { candidates.append(place..<files.count) }
    }
    guard !candidates.isEmpty else { return .nothing }
    let most: UInt64 = space()
    let fitting: Range<Int>? = candidates.first {
      files[$0].reduce(0) { $0 + $1.neededBytes } <= most
    }
    return fitting.map { .merge($0) } ?? .needsSpace
  }
}
