import ClusterProtocol
import CommitLog

/// The dead letters of one log that a pass would remove if they did not wait. The tombstones of their keys stay, too, or the
/// letters would be the keys' latest records again.
///
/// A pass maps only new records, so no later one would know that a letter is superseded. When a spared letter stops waiting,
/// compaction therefore goes back to the first: see `CompactionState.reopened`.
struct SparedLetters {
  /// The size of `keys`. A false match only keeps a tombstone as long as the letter.
  private static let words: Int = 16_384

  /// All waiting letters of the log.
  let waiting: DeletionVector
  private let secret: (UInt64, UInt64)
  /// Whether a spared letter has stopped waiting, and compaction has yet to go back. Any record within `bounds` may be that one.
  private let hasReleased: Bool
  /// Includes the letters that earlier passes have spared.
  private var bounds: Range<UInt64>
  /// A bit for each key whose tombstone has to outlast this pass, as far as the scan has come.
  private var keys: [UInt64] = []

  init(_ waiting: DeletionVector, _ state: CompactionState, secret: (UInt64, UInt64)) {
    (self.waiting, self.secret, bounds) = (waiting, secret, state.spared)
    hasReleased = state.hasReleasedLetters(waiting)
  }

  /// Call for the records with a key, in their order. Returns whether this one is a letter.
  mutating func keeps(_ offset: UInt64, key: UnsafeRawBufferPointer, isObsolete: Bool) -> Bool {
    guard !waiting.isEmpty, waiting.contains(offset) else {
      if hasReleased, !isObsolete, bounds.contains(offset) { keepTombstone(of: key) }
      return false
    }
    if isObsolete {
      let start: UInt64 = bounds.isEmpty ? offset : min(offset, bounds.lowerBound)
      bounds = start..<max(offset + 1, bounds.upperBound)
    }
    if bounds.contains(offset) { keepTombstone(of: key) }
    return true
  }

  mutating func keepTombstone(of key: UnsafeRawBufferPointer) {
    if keys.isEmpty { keys = [UInt64](repeating: 0, count: Self.words) }
    let (word, mask): (Int, UInt64) = bit(of: key)
    keys[word] |= mask
  }

  /// Whether an earlier spared letter may have this key.
  func mayHave(_ key: UnsafeRawBufferPointer) -> Bool {
    guard !keys.isEmpty else { return false }
    let (word, mask): (Int, UInt64) = bit(of: key)
    return keys[word] & mask != 0
  }

  /// Call when the pass is complete.
  func store(in state: inout CompactionState) {
    (state.sparedStart, state.sparedEnd) = (bounds.lowerBound, bounds.upperBound)
    // A released letter still counts, so that compaction goes back for it.
    state.letters = waiting.count(in: bounds) + (hasReleased ? 1 : 0)
    if bounds.isEmpty { state.sparedSince = 0 }
  }

  private func bit(of key: UnsafeRawBufferPointer) -> (Int, UInt64) {
    let hash = KeyHash(key, secret: secret)
    return (Int(hash.high % UInt64(Self.words)), UInt64(1) &<< hash.low)
  }
}

extension CompactionState {
  var spared: Range<UInt64> { min(sparedStart, sparedEnd)..<sparedEnd }

  /// Whether a letter that a pass may have spared is not among the waiting ones.
  func hasReleasedLetters(_ waiting: @autoclosure () -> DeletionVector) -> Bool {
    !spared.isEmpty && waiting().count(in: spared) != letters
  }

  /// The state in which the records from the first spared letter on are new again. The marks stay, but a tombstone expires
  /// only once a pass has mapped it again.
  /// - Parameter bytes: as in `CompactionState`, for that letter.
  func reopened(bytes: UInt64) -> CompactionState {
    var state: CompactionState = self
    (state.offset, state.bytes) = (min(offset, sparedStart), bytes)
    (state.sparedStart, state.sparedEnd, state.letters) = (0, 0, 0)
    return state
  }
}
