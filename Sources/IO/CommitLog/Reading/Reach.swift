/// How far a read may go for its bytes.
///
/// A search has three answers: a value if it has found one, nil if there is none, and an error if that is unknown.
package enum Reach: UInt8, Comparable, Sendable {
  /// The page cache and `RecordCache`. A read of anything else says that it would block. Not enough for a search.
  case memory
  /// Local files, and what has arrived from the bucket already. A read of anything else throws `needsStore`.
  case disk
  /// May wait for as long as the bucket's timeouts allow.
  case bucket

  @inlinable package static func < (left: Reach, right: Reach) -> Bool {
    left.rawValue < right.rawValue
  }
}
