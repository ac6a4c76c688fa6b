import CommitLog
import LogState

/// The dead letters that groups may still read by their offsets: the waiting and the redriven ones.
struct WaitingLetters {
  /// By the id of their log.
  private var runs: [UInt64: [(offsets: Range<UInt64>, group: String)]] = [:]

  init(_ groups: GroupTable, _ logs: LogTable) {
    for group in groups.all {
      let waiting: [LetterRun] = group.letters.live { logs[id: $0]?.offsets.lowerBound }
      for run in group.letters.queue + waiting {
        runs[run.log, default: []].append((run.offsets, group.name))
      }
    }
  }

  /// The ids of the logs that have any.
  var logs: [UInt64] { Array(runs.keys) }

  func offsets(in log: UInt64) -> DeletionVector {
    var merged: [LetterRun] = []
    for next in runs[log, default: []].map({ LetterRun(log: log, offsets: $0.offsets) }).sorted() {
      let new: Range<UInt64> = next.offsets.clamped(
        to: (merged.last?.offsets.upperBound ?? 0)..<UInt64.max)
      if !new.isEmpty { merged.join(LetterRun(log: log, offsets: new), at: merged.count) }
    }
    return DeletionVector(merged.map { DeletionVector.Run($0.offsets, bytes: 0) })
  }

  /// The name of a group with a letter at one of these offsets.
  func group(in log: UInt64, at offsets: Range<UInt64>) -> String? {
    runs[log]?.filter { $0.offsets.overlaps(offsets) }.map(\.group).min()
  }
}
