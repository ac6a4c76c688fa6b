import Synchronization

/// The memory of a server's key indexes, and the indexes that wait for their next lookup. Any thread may use it.
///
/// Passes have a quarter of their own. So lookups cannot starve them, and no lookup fails because a pass happens to run.
package final class KeyIndexBudget: Sendable {
  final class Share: Sendable {
    private let limit: Int
    fileprivate let used: Atomic<Int> = Atomic(0)
    /// By the id of the log.
    fileprivate let idle: Mutex<[UInt64: Idle]> = Mutex([:])

    fileprivate init(limit: Int) { self.limit = limit }

    /// - Parameter evicts: whether to drop idle indexes if need be, which can take milliseconds.
    func reserve(_ bytes: Int, evicts: Bool) -> Bool {
      while used.add(bytes, ordering: .relaxed).newValue > limit {
        release(bytes)
        guard evicts, evict() else { return false }
      }
      return true
    }

    func release(_ bytes: Int) { used.subtract(bytes, ordering: .relaxed) }

    /// Drops the least recently used sixteenth, outside the lock. Returns false if no index is idle.
    private func evict() -> Bool {
      let order: [(id: UInt64, use: UInt64)] = idle.withLock { all in
        all.map { (id: $0.key, use: $0.value.use) }
      }
      for old in order.sorted(by: { $0.use < $1.use }).prefix(1 + order.count / 16) {
        _ = idle.withLock { $0.removeValue(forKey: old.id) }
      }
      return !order.isEmpty
    }
  }

  fileprivate struct Idle: Sendable {
    let index: LookupIndex
    let use: UInt64
  }

  /// Bounds the idle indexes without keys, which the limit on bytes does not count.
  private static let maxIdle: Int = 100_000

  /// The setting `limits.keyIndexBytes`.
  package let limit: Int
  private let secret: (UInt64, UInt64)
  private let ofLookups: Share
  let ofPasses: Share
  private let uses: Atomic<UInt64> = Atomic(0)
  private let updates: Atomic<UInt64> = Atomic(0)

  package init(_ settings: CompactionSettings) {
    limit = settings.keyIndexBytes
    secret = settings.hashKey
    ofLookups = Share(limit: settings.keyIndexBytes / 4 * 3)
    ofPasses = Share(limit: max(settings.keyIndexBytes / 4, KeyTable([]).bytes))
  }

  /// Breaks the reference cycle between the share and its idle indexes.
  deinit { ofLookups.idle.withLock { $0 = [:] } }

  /// The size of the indexes for lookups, idle ones too.
  package var lookupBytes: Int { ofLookups.used.load(ordering: .relaxed) }

  /// How often a look-up has checked a log or partition for new records.
  package var updateCount: UInt64 { updates.load(ordering: .relaxed) }

  package func countUpdate() { updates.add(1, ordering: .relaxed) }

  /// The idle index of a log or topic, or else an empty one.
  package func take(of log: UInt64) -> LookupIndex {
    ofLookups.idle.withLock { $0.removeValue(forKey: log) }?.index
      ?? LookupIndex(ofLookups, secret: secret)
  }

  /// Keeps an index for the next `take`, until another one needs its memory.
  package func keep(_ index: LookupIndex, of log: UInt64) {
    let new: Idle = Idle(index: index, use: uses.add(1, ordering: .relaxed).newValue)
    ofLookups.idle.withLock { if index.bytes > 0 || $0.count < Self.maxIdle { $0[log] = new } }
  }

  package func newIndex(forPass: Bool) -> KeyIndex {
    KeyIndex(forPass ? ofPasses : ofLookups, secret: secret)
  }
}
