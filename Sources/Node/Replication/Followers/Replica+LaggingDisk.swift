import Mutants
import Raft

/// Lets records go on while the leader's own disk lags behind a majority (rule 58; Ongaro's thesis, section 10.2.1). Entries
/// are still applied only after this server's write, so all that reads its state or its files stays as it is.
extension Replica {
  /// The last entry that this server has answered but not applied. Later requests other than appends must wait for it.
  /// Nil if there is none, or if this server has stepped down with a disk that may never store it.
  package var answeredAhead: UInt64? {
    guard let index = unwritten.lastIndex, core.role == .leader || diskQueue.isHealthy,
      !Mutant.readsPassAnswered.isOn
    else { return nil }
    return index
  }

  package var hasUnwrittenAnswers: Bool { unwritten.lastIndex != nil }

  /// The bytes of records that the reserve must be able to store: they are not committed, or not on this disk.
  var unstoredBytes: UInt64 {
    appends.bytes(after: committedIndex)
      + (Mutant.unwrittenOutsideWindow.isOn ? 0 : unwritten.bytes)
  }

  /// From when on this leader does not wait for its current disk write.
  private var lagBegins: Instant {
    guard core.commit > core.durable, let grace = settings.ownWriteGrace,
      let began = diskQueue.began,
      !diskQueue.isBlocked
    else { return .never }
    return began + grace
  }

  /// From when on the next entries may be sent. Requests that arrive during a write share the one after it.
  var nextSend: Instant {
    guard diskQueue.isBusy else { return .zero }
    return core.commit < core.log.lastIndex || unwritten.isFull ? .never : lagBegins
  }

  /// When committed requests are answered, unless they are applied before.
  var answersDue: Instant { appends.hasWritten(through: core.commit) ? lagBegins : .never }

  func answerAhead() {
    let index: UInt64 = Mutant.answersAheadOfCommit.isOn ? core.log.lastIndex : core.commit
    // The message that ends a leadership may also replace entries, and commit the new ones.
    while let next = appends.oldestWritten, core.log.contains(next),
      let write = appends.takeCommitted(through: index)
    {
      unwritten.add(write)
      answer(write)
    }
  }
}
