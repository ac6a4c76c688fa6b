import ClusterProtocol
import ReplicaAccess
import LogAPI
import LogState
import NIOCore
import Synchronization

/// Knows which commits have touched the names and prefixes that are being read. So a reader of several logs sleeps through
/// the commits of other logs, and afterwards skips their entries unread.
///
/// A commit costs a look-up for each changed log and each length of a watched prefix, however many readers there are.
package final class SourceWatch: Sendable {
  /// One reader's interest in some logs, until it drops this object. Confined to the reader's event loop.
  package final class Subscription {
    private let watch: SourceWatch
    private let keys: [Key]
    private let sleeper: Sleeper

    package init(names: some Sequence<String>, prefixes: [String], on loop: ServiceLoop) {
      watch = loop.core.sourceWatch
      keys = names.map { Key($0 + Key.endOfName) } + prefixes.map(Key.init)
      sleeper = Sleeper(loop.eventLoop)
      watch.add(keys)
    }

    deinit { watch.remove(keys, of: sleeper) }

    /// The first entry from `index` on that may touch the logs.
    package func skip(from index: UInt64) -> UInt64 {
      watch.state.withLock { [keys, sleeper] state in
        if index > state.lastTouch(of: keys) { return max(index, state.checked + 1) }
        return sleeper.quiet.contains(index) ? sleeper.quiet.upperBound : index
      }
    }

    /// Calls `waiter` once, at the latest when the entry `index` or a later one has touched the logs.
    package func wait(_ waiter: any TailWaiter, from index: UInt64) {
      sleeper.waiter = waiter
      let isAsleep = watch.state.withLock { [keys, sleeper] state in
        guard index > state.lastTouch(of: keys) else { return false }
        sleeper.asleepFrom = index
        for key in keys { state.patterns[key]?.sleepers[ObjectIdentifier(sleeper)] = sleeper }
        return true
      }
      if !isAsleep { SourceWatch.wake([sleeper]) }
    }

    package func stopWaiting() { sleeper.waiter = nil }
  }

  /// The FNV-1a hash of a prefix. A collision only wakes a reader in vain.
  private struct Key: Hashable {
    /// Makes a full name a prefix that no other name has.
    static let endOfName = "\n"

    private var hash: UInt64 = 0xCBF2_9CE4_8422_2325
    private(set) var length = 0

    init(_ prefix: String) { for byte in prefix.utf8 { append(byte) } }

    mutating func append(_ byte: UInt8) {
      hash = (hash ^ UInt64(byte)) &* 0x100_0000_01B3
      length += 1
    }
  }

  /// `waiter` is confined to the event loop; the lock of `state` guards the other variables.
  private final class Sleeper: @unchecked Sendable {
    let eventLoop: any EventLoop
    var waiter: (any TailWaiter)?
    var asleepFrom: UInt64?
    /// The entries through which it has last slept.
    var quiet: Range<UInt64> = 0..<0

    init(_ eventLoop: any EventLoop) { self.eventLoop = eventLoop }
  }

  private struct Pattern {
    /// Invariant: no entry after this one, up to `State.checked`, has touched a log with the prefix.
    var lastTouch: UInt64
    var subscriptions = 0
    var sleepers: [ObjectIdentifier: Sleeper] = [:]
  }

  private struct State {
    var patterns: [Key: Pattern] = [:]
    /// Number of subscriptions, by the length of their key.
    var lengths: [Int] = []
    /// The changes of all entries up to this one are noted.
    var checked: UInt64 = 0
    var woken: [Sleeper] = []

    func lastTouch(of keys: [Key]) -> UInt64 {
      keys.reduce(0) { max($0, patterns[$1]?.lastTouch ?? .max) }
    }

    mutating func touch(log name: String, by index: UInt64) {
      var key = Key("")
      touch(key, by: index)
      for byte in (name + Key.endOfName).utf8.prefix(lengths.count - 1) {
        key.append(byte)
        touch(key, by: index)
      }
    }

    mutating func touch(_ key: Key, by index: UInt64) {
      guard lengths[key.length] > 0, let place = patterns.index(forKey: key) else { return }
      patterns.values[place].lastTouch = max(index, patterns.values[place].lastTouch)
      for sleeper in exchange(&patterns.values[place].sleepers, with: [:]).values {
        guard let first = sleeper.asleepFrom.take() else { continue }
        sleeper.quiet = first..<max(first, checked + 1)
        woken.append(sleeper)
      }
    }
  }

  private let group: any ReplicaAccess
  private let state = Mutex(State())

  init(_ group: any ReplicaAccess) { self.group = group }

  /// Notes that the logs with these ids have changed; nil: any may have. Call on the thread that applies entries.
  func changed(_ ids: [UInt64]?) {
    update { state, logs in
      var unknown = Set<UInt64>()
      for id in ids ?? [] {
        if let name = logs.named.name(of: id) {
          state.touch(log: name, by: logs.index)
        } else {
          unknown.insert(id)
        }
      }
      guard ids == nil || !unknown.isEmpty else { return }
      for log in logs.deletions.logs(deletedAfter: state.checked)
      where unknown.remove(log.id) != nil {
        state.touch(log: log.name, by: logs.index)
      }
      guard ids == nil || !unknown.isEmpty else { return }
      for key in Array(state.patterns.keys) { state.touch(key, by: logs.index) }
    }
  }

  /// Call on the same thread, when `changed` was called for all entries that the group's `logs` show.
  func committed() {
    update { state, logs in state.checked = logs.index }
  }

  private func update(_ body: @Sendable (inout State, CommittedLogs) -> Void) {
    let woken = state.withLock { state in
      if !state.patterns.isEmpty { body(&state, group.logs) }
      return exchange(&state.woken, with: [])
    }
    if !woken.isEmpty { Self.wake(woken) }
  }

  private static func wake(_ sleepers: [Sleeper]) {
    for some in Dictionary(grouping: sleepers, by: { ObjectIdentifier($0.eventLoop) }).values {
      some[0].eventLoop.execute {
        for sleeper in some { sleeper.waiter.take()?.recordsCommitted() }
      }
    }
  }

  private func add(_ keys: [Key]) {
    state.withLock { state in
      // Read under the lock, so that the changes of all later entries find the pattern.
      let index = group.logs.index
      for key in keys {
        state.patterns[key, default: Pattern(lastTouch: index)].subscriptions += 1
        while state.lengths.count <= key.length { state.lengths.append(0) }
        state.lengths[key.length] += 1
      }
    }
  }

  private func remove(_ keys: [Key], of sleeper: Sleeper) {
    state.withLock { state in
      for key in keys {
        state.lengths[key.length] -= 1
        state.patterns[key]?.sleepers[ObjectIdentifier(sleeper)] = nil
        state.patterns[key]?.subscriptions -= 1
        if state.patterns[key]?.subscriptions == 0 { state.patterns[key] = nil }
      }
    }
  }
}
