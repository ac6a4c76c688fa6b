import Raft

/// When this server has applied entries, by its monotonic clock. An entry is at least that old, whatever the clock said
/// that has stamped it.
struct EntryAges: Sendable {
  private var samples: [(at: Instant, applied: UInt64)] = []
  /// The last entry that the server had when it started. The samples cannot tell how old it is.
  let lastAtStart: UInt64
  /// Whether the last call of `note` was the first to include that entry.
  private(set) var hasJustCaughtUp = false

  init(lastAtStart: UInt64 = 0) { self.lastAtStart = lastAtStart }

  mutating func note(applied index: UInt64, at now: Instant) {
    hasJustCaughtUp = index >= lastAtStart && samples.last?.applied ?? 0 < lastAtStart
    guard index != samples.last?.applied else { return }
    samples.append((now, index))
    guard samples.count > 512 else { return }
    // Keeps an age to within a sixteenth. That takes some 400 samples for a hundred years.
    var kept: [(at: Instant, applied: UInt64)] = []
    for (sample, next) in zip(samples, samples.dropFirst()) {
      let gap = next.at.nanoseconds - (kept.last?.at.nanoseconds ?? 0)
      if kept.isEmpty || gap > (now.nanoseconds - next.at.nanoseconds) / 16 { kept.append(sample) }
    }
    samples = kept + [(now, index)]
  }

  /// The last entry that was applied at least `age` nanoseconds before `now`; 0 if none is known.
  func lastIndex(olderThan age: UInt64, at now: Instant) -> UInt64 {
    samples.last { now.nanoseconds - min(now.nanoseconds, $0.at.nanoseconds) >= age }?.applied ?? 0
  }
}
