import GroupAccess
import LogGroup
import LogState
import NIOCore
import Synchronization

/// The key indexes that look-ups are using. Between look-ups, `KeyIndexBudget` keeps them while it has memory. Any thread.
final class KeyMaps: Sendable {
  /// The index of one log, which its look-ups share. It is not evicted while any of them holds it.
  final class Map: Sendable {
    let log: UInt64
    let index: Mutex<KeyIndex>

    fileprivate init(of log: UInt64, _ index: KeyIndex) {
      self.log = log
      self.index = Mutex(index)
    }
  }

  /// What a search does whose indexes have no room for a key.
  enum Overflow { case fail, wait, releaseAndWait }

  /// All by the ids of logs.
  private struct State {
    var held: [UInt64: (map: Map, holders: Int)] = [:]
    /// The named logs of which the budget may have an index.
    var idle: Set<UInt64> = []
    /// The logs with a look-up that goes on without its caller.
    var unattended: Set<UInt64> = []
    /// The searches that have not fit although they were alone: their records then, and until when they are refused.
    var refused: [[UInt64]: (records: UInt64, end: NIODeadline)] = [:]
    /// The search that keeps its indexes while it waits for memory. If all did, none would get any; if none did, they would evict
    /// each other for ever.
    var favored: [UInt64]?
  }

  private let runner: any GroupAccess
  private let state: Mutex<State> = Mutex(State())

  init(_ runner: any GroupAccess) { self.runner = runner }

  /// The caller has to `release` the map.
  func hold(_ log: UInt64) -> Map {
    state.withLock { state in
      let found: (map: Map, holders: Int) =
        state.held[log] ?? (Map(of: log, runner.keyIndexBudget.take(of: log)), 0)
      state.held[log] = (found.map, found.holders + 1)
      return found.map
    }
  }

  func release(_ map: Map) {
    state.withLock { state in
      state.held[map.log]?.holders -= 1
      guard state.held[map.log]?.holders == 0 else { return }
      state.held[map.log] = nil
      if state.favored?.contains(map.log) == true { state.favored = nil }
      guard map.log == 0 || runner.log(id: map.log) != nil else { return }
      runner.keyIndexBudget.keep(map.index.withLock { $0 }, of: map.log)
      if map.log != 0 { state.idle.insert(map.log) }
    }
  }

  /// Call when these held indexes have no room for a key, and none of them is locked.
  func noteOverflow(of maps: [Map]) -> Overflow {
    let logs: [UInt64] = maps.map(\.log)
    var bytes: Int = 0
    for map in maps { bytes += map.index.withLock { $0.bytes } }
    let isAlone: Bool = bytes >= runner.keyIndexBudget.lookupBytes
    return state.withLock { state -> Overflow in
      guard isAlone else {
        state.favored = state.favored ?? logs
        return state.favored == logs ? .wait : .releaseAndWait
      }
      state.refused = state.refused.filter { $0.value.end > .now() }
      state.refused[logs] = (records(of: logs), .now() + .minutes(10))
      return .fail
    }
  }

  /// Whether another attempt would only evict all other indexes, and fail again.
  func refuses(_ logs: [UInt64]) -> Bool {
    guard let known = state.withLock({ $0.refused[logs] }) else { return false }
    return known.end > .now() && records(of: logs) >= known.records - known.records / 16
  }

  private func records(of logs: [UInt64]) -> UInt64 {
    logs.reduce(0) {
      $0 + ($1 == 0 ? UInt64(runner.available.count) : runner.log(id: $1)?.records ?? 0)
    }
  }

  /// Frees the indexes of deleted logs.
  /// - Parameter logs: the ids of the logs that have changed; nil for any.
  func changed(_ logs: [UInt64]?) {
    state.withLock { state in
      guard !state.idle.isEmpty else { return }
      for log in logs ?? Array(state.idle)
      where state.idle.contains(log) && runner.log(id: log) == nil {
        state.idle.remove(log)
        _ = runner.keyIndexBudget.take(of: log)
      }
    }
  }

  /// Whether a look-up may go on without its caller, so that the next one finds the index ready. One for each log may.
  func beginUnattended(_ log: UInt64) -> Bool {
    state.withLock { $0.unattended.insert(log).inserted }
  }

  func endUnattended(_ log: UInt64) { _ = state.withLock { $0.unattended.remove(log) } }
}
