import Maintenance
import ReplicaAccess
import Replication
import LogState
import NIOCore
import Synchronization

/// The key indexes that look-ups are using. Between look-ups, `KeyIndexBudget` keeps them while it has memory. Any thread.
final class KeyMaps: Sendable {
  /// What an index covers.
  struct Scope: Hashable {
    /// The id of the log, or of a topic's first partition.
    let log: UInt64
    let isTopic: Bool

    /// Its key in `KeyIndexBudget`.
    fileprivate var number: UInt64 { isTopic ? ~log : log }
  }

  /// One index, which its look-ups share. It is not evicted while any of them holds it.
  final class Map: Sendable {
    let scope: Scope
    let index: Mutex<LookupIndex>

    fileprivate init(of scope: Scope, _ index: LookupIndex) {
      self.scope = scope
      self.index = Mutex(index)
    }
  }

  /// What a search does whose index has no room for a key.
  enum Overflow { case fail, wait, releaseAndWait }

  private struct State {
    var held: [Scope: (map: Map, holders: Int)] = [:]
    /// The ids of the named logs of which the budget may have an index.
    var idle: Set<UInt64> = []
    /// Those with a look-up that goes on without its caller.
    var unattended: Set<Scope> = []
    /// The searches that have not fit although they were alone: their records then, and until when they are refused.
    var refused: [Scope: (records: UInt64, end: NIODeadline)] = [:]
    /// The search that keeps its index while it waits for memory. If all did, none would get any; if none did, they would evict
    /// each other for ever.
    var favored: Scope?
    var topics = TopicChanges()
  }

  private let runner: any ReplicaAccess
  private let state: Mutex<State> = Mutex(State())

  init(_ runner: any ReplicaAccess) { self.runner = runner }

  /// The caller has to `release` the map.
  func hold(_ scope: Scope) -> Map {
    state.withLock { state in
      let found: (map: Map, holders: Int) =
        state.held[scope] ?? (Map(of: scope, runner.keyIndexBudget.take(of: scope.number)), 0)
      state.held[scope] = (found.map, found.holders + 1)
      return found.map
    }
  }

  func release(_ map: Map) {
    let scope: Scope = map.scope
    state.withLock { state in
      state.held[scope]?.holders -= 1
      guard state.held[scope]?.holders == 0 else { return }
      state.held[scope] = nil
      if state.favored == scope { state.favored = nil }
      guard scope.log == 0 || runner.log(id: scope.log) != nil else {
        return state.topics.forget(scope.log)
      }
      runner.keyIndexBudget.keep(map.index.withLock { $0 }, of: scope.number)
      if scope.log != 0 { state.idle.insert(scope.log) }
    }
  }

  /// The ids of the logs, and the partitions that may have changed since the last call. Call with the index locked.
  func takeChanges(in scope: Scope) -> (logs: [UInt64], changed: Set<Int>) {
    guard scope.isTopic else { return ([scope.log], [0]) }
    let table: LogTable = runner.logs.named
    return state.withLock { $0.topics.take(of: scope.log, in: table) }
  }

  /// Call when this held index has no room for a key, and is not locked.
  func noteOverflow(of map: Map) -> Overflow {
    let isAlone: Bool = map.index.withLock { $0.bytes } >= runner.keyIndexBudget.lookupBytes
    return state.withLock { state -> Overflow in
      guard isAlone else {
        state.favored = state.favored ?? map.scope
        return state.favored == map.scope ? .wait : .releaseAndWait
      }
      state.refused = state.refused.filter { $0.value.end > .now() }
      state.refused[map.scope] = (records(in: map.scope), .now() + .minutes(10))
      return .fail
    }
  }

  /// Whether another attempt would only evict all other indexes, and fail again.
  func refuses(_ scope: Scope) -> Bool {
    guard let known = state.withLock({ $0.refused[scope] }) else { return false }
    return known.end > .now() && records(in: scope) >= known.records - known.records / 16
  }

  private func records(in scope: Scope) -> UInt64 {
    guard scope.log != 0 else { return UInt64(runner.available.count) }
    let table: LogTable = runner.logs.named
    guard let log = table[id: scope.log] else { return 0 }
    return scope.isTopic ? table.partitions(of: log).reduce(0) { $0 + $1.records } : log.records
  }

  /// Notes the changes of topics, and frees the indexes of deleted logs.
  /// - Parameter logs: the ids of the logs that have changed; nil for any.
  func changed(_ logs: [UInt64]?) {
    state.withLock { state in
      state.topics.note(logs)
      guard !state.idle.isEmpty else { return }
      for log in logs ?? Array(state.idle)
      where state.idle.contains(log) && runner.log(id: log) == nil {
        state.idle.remove(log)
        state.topics.forget(log)
        for isTopic in [false, true] {
          _ = runner.keyIndexBudget.take(of: Scope(log: log, isTopic: isTopic).number)
        }
      }
    }
  }

  /// Whether a look-up may go on without its caller, so that the next one finds the index ready. One for each index may.
  func beginUnattended(_ scope: Scope) -> Bool {
    state.withLock { $0.unattended.insert(scope).inserted }
  }

  func endUnattended(_ scope: Scope) { _ = state.withLock { $0.unattended.remove(scope) } }
}
