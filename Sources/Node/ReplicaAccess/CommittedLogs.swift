import ClusterProtocol
import CommitLog
package import Replication
package import LogState

/// What readers may see of all logs, as of one committed entry.
package struct CommittedLogs: Sendable {
  package let named: LogTable
  package let deletions: DeletionTable
  package let groups: GroupTable
  /// Index of that entry.
  package private(set) var index: UInt64
  /// The default log's start and end. This server may lack the oldest records.
  package let defaultStart: UInt64
  package private(set) var defaultEnd: UInt64
  package let featureLevel: UInt32
  package let histories: Histories
  /// Term of the entry `index`.
  package let term: UInt64
  /// Whether files may have the bytes of erased records.
  package let hasOpenErasures: Bool
  /// Whether `named` lacks the records of erasures that come after `index`: see `Replica.stateWithoutErased`.
  package fileprivate(set) var hidesErased: Bool = false

  @inline(__always)
  package init(_ state: borrowing ReplicatedState) {
    named = state.logs
    deletions = state.deletions
    groups = state.groups
    index = state.tail.nextIndex - 1
    defaultStart = state.start.offset
    defaultEnd = state.tail.nextOffset
    featureLevel = state.featureLevel
    histories = state.histories
    term = state.tail.lastTerm
    hasOpenErasures = !state.erasures.open.isEmpty
  }

  /// Moves on to a later entry with the same `ReplicaStates.tablesRevision`.
  package mutating func advance(index: UInt64, defaultEnd: UInt64) {
    (self.index, self.defaultEnd) = (index, defaultEnd)
  }
}

extension Replica {
  /// A call of the initializer from another module would copy the whole state.
  package var committedLogs: CommittedLogs {
    guard let state = stateWithoutErased else { return CommittedLogs(states.applied) }
    var logs: CommittedLogs = CommittedLogs(state)
    logs.hidesErased = true
    return logs
  }
}
