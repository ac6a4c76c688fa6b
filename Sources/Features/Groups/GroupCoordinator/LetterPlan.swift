import ClusterProtocol
import CommitLog
package import LogState

/// Decides how a group's lists of dead letters change, and keeps them within their limits.
struct LetterPlan {
  private let letters: GroupLetters
  private let live: [LetterRun]
  /// How many runs the group may have.
  private let limit: Int

  /// - Parameter start: as in `GroupLetters.live`.
  init(_ letters: GroupLetters, totalRuns: Int, start: (UInt64) -> UInt64?) {
    self.letters = letters
    live = letters.live(start: start)
    let left: Int = GroupTable.maxLetterRuns - totalRuns + letters.runCount
    limit = max(GroupLetters.assuredRuns, min(GroupLetters.maxRuns, left))
  }

  /// Forgets the oldest letters if it must: a group that never redrives has to go on.
  func adding(_ run: LetterRun) -> LetterChange {
    let isJoined: Bool =
      live.last?.log == run.log && live.last?.offsets.upperBound == run.offsets.lowerBound
    let room: Int = max(GroupLetters.assuredRuns, limit - letters.queue.count)
    let kept: [LetterRun] = live.suffix(isJoined ? room : room - 1)
    var change: LetterChange = LetterChange()
    (change.added, change.removed) = ([run].numbers, letters.waiting.subtracting(kept).numbers)
    change.forgotten = live.letterCount - kept.letterCount
    return change
  }

  /// Refuses a change that splits the letters into too many runs.
  func admit(_ change: LetterChange) throws(GroupRefusal) {
    var changed: GroupLetters = letters
    changed.apply(change)
    guard changed.runCount <= max(limit, letters.runCount) else { throw .tooManyRuns(limit: limit) }
  }

  /// Returns the change, and the number of letters that it takes, without those that are removed from their logs.
  func taking(_ redrive: GroupRedrive, in logs: LogTable) throws(GroupRefusal) -> (
    LetterChange, UInt64
  ) {
    var taken: [LetterRun] = []
    switch redrive.choice {
    case .all(let ids): taken = live.filter { ids.contains($0.log) }
    case .offsets(let offsets, let log):
      for offset in offsets.sorted() {
        guard offset < .max else { throw .notALetter(offset: offset) }
        taken.join(LetterRun(log: log, offsets: offset..<offset + 1), at: taken.count)
      }
      if let other = taken.subtracting(live).first {
        throw .notALetter(offset: other.offsets.lowerBound)
      }
    }
    let kept: [LetterRun] = live.subtracting(taken)
    let queued: Int = letters.queue.count + (redrive.discards ? 0 : taken.count)
    // Taking all is possible whenever the queue is empty, and discarding all always.
    let growsQueue: Bool = !letters.queue.isEmpty && queued > letters.queue.count
    guard kept.count + queued <= (growsQueue ? limit : max(limit, letters.runCount)) else {
      throw .tooManyRuns(limit: limit)
    }
    var change: LetterChange = LetterChange()
    change.removed = letters.waiting.subtracting(kept).numbers
    if !redrive.discards { change.queued = taken.numbers }
    let removed: UInt64 = taken.reduce(0) {
      $0 + (logs[id: $1.log]?.removed.count(in: $1.offsets) ?? 0)
    }
    return (change, taken.letterCount - removed)
  }
}

extension GroupRedrive {
  /// How many letters this would take now. Throws what the coordinator would.
  package func count(
    in group: ConsumerGroup, of groups: GroupTable, _ logs: LogTable, start: (UInt64) -> UInt64?
  )
    throws(GroupRefusal) -> UInt64
  {
    try LetterPlan(group.letters, totalRuns: groups.totals.letterRuns, start: start).taking(
      self, in: logs
    ).1
  }
}
