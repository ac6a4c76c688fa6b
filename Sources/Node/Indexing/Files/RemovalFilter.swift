import CommitLog

/// Looks up many offsets of one range in a deletion vector, in any order. The vector decodes a page for each look-up. So a
/// bitmap notes which stretches of the range have a removed offset, and the vector is asked only within those.
struct RemovalFilter {
  /// Up to so many offsets, each is a stretch of its own.
  private static let maxStretches: UInt64 = 1 << 23

  private let removed: DeletionVector
  private let range: Range<UInt64>
  /// The number of offsets in a stretch.
  private let width: UInt64
  private var words: [UInt64]

  init(_ removed: DeletionVector, in range: Range<UInt64>) {
    let count: UInt64 = range.upperBound - range.lowerBound
    (self.removed, self.range, width) = (removed, range, count / Self.maxStretches + 1)
    words = Array(repeating: 0, count: Int(count / width / 64) + 1)
    for run in removed.runs(from: range.lowerBound) {
      guard case let offsets = run.offsets.clamped(to: range), !offsets.isEmpty else { break }
      for number in stretch(of: offsets.lowerBound)...stretch(of: offsets.upperBound - 1) {
        words[number / 64] |= 1 << (number % 64)
      }
    }
  }

  func contains(_ offset: UInt64) -> Bool {
    if range.contains(offset), case let number = stretch(of: offset),
      words[number / 64] & (1 << (number % 64)) == 0
    {
      return false
    }
    return removed.contains(offset)
  }

  private func stretch(of offset: UInt64) -> Int { Int((offset - range.lowerBound) / width) }
}
