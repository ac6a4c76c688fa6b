import ReplicaAccess
import LogAPI
import Replication
import LogState
package import NIOCore
import Raft

/// An offset at which a reader resumes, with the history (`Histories`) of the record before it.
package struct HistoryOffset: Equatable, Sendable {
  package let offset: UInt64
  /// nil: any.
  package let history: UInt64?

  package init(_ offset: UInt64, history: UInt64?) {
    self.offset = offset
    self.history = history
  }

  /// What follows the offset in text; empty in a cluster's first history.
  package var suffix: String {
    guard let history, history != 0 else { return "" }
    return "~\(history)"
  }

  /// This offset as HTTP clients get it. They hold no log id, so in a log that has the name of a deleted one, its id counts
  /// as a history. It is taken plus 1, because a history's first log has the id of the history.
  /// - Parameter successor: the id of such a log; nil for another log.
  func marked(by successor: UInt64?) -> HistoryOffset {
    guard let successor, offset > 0, history != Histories.unknown else { return self }
    return HistoryOffset(offset, history: max(history ?? 0, successor + 1))
  }

  /// Throws if the reader has read records that were given up. Must be repeated while the offset is beyond `end`.
  func check(in histories: Histories, of log: UInt64, end: UInt64) throws(OperationError) {
    guard let history,
      Histories.isAbandoned(
        history, own: histories.id(before: offset, of: log), isReached: offset <= end)
    else { return }
    throw .positionMismatch(
      "offset \(offset) is from before a restore or a recovery that has given up records before it: choose a new start"
    )
  }
}

extension LogServiceCore {
  /// The history of an offset that this server may not have reached.
  func history(before offset: UInt64, of log: UInt64) -> UInt64 {
    let logs = runner.logs
    return Histories.isJump(from: logs.term, to: runner.status.term)
      ? Histories.unknown : logs.histories.id(before: offset, of: log)
  }
}

extension LogService {
  /// Passes on an offset that the leader has returned for a write, as clients get it. A server that is behind catches up first:
  /// the log that it knows by this name may be an earlier one, of any length.
  package func withHistory(
    _ offset: UInt64, of name: String, on eventLoop: any EventLoop,
    _ done: @escaping (HistoryOffset) -> Void
  ) {
    if offset == 0 || LogName.isPermanent(name)
      || core.runner.status.role == .leader && !core.runner.hasAnsweredForOtherLogs
    {
      return done(withHistory(offset, of: name))
    }
    loop(on: eventLoop).catchUp { refusal in
      guard refusal == nil else { return done(HistoryOffset(offset, history: Histories.unknown)) }
      done(self.withHistory(offset, of: name))
    }
  }

  private func withHistory(_ offset: UInt64, of name: String) -> HistoryOffset {
    let committed = core.runner.logs
    let (logs, deletions) = (committed.named, committed.deletions)
    if offset > 0, logs[name] == nil, deletions.names.contains(name) {
      return HistoryOffset(offset, history: Histories.unknown)
    }
    let id = logs.id(of: LogName.meant(by: name)) ?? logs.nextID
    return HistoryOffset(offset, history: core.history(before: offset, of: id))
      .marked(by: deletions.successors.contains(id) ? id : nil)
  }
}
