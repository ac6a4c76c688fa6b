import ClusterProtocol
import CommitLog
import Replication
import LogState
import Serving
import Raft
import Synchronization

/// The logs of a selection that one version of the access rules lets a consumer read.
struct PermittedLogs: Sendable {
  /// The answers so far, as two bits for each log. Where logs are interleaved, nearly each record needs one.
  private final class Answers: Sendable {
    static let maxWords: Int = 4_096

    /// By the id of the log, divided by 64.
    let words: Mutex<[UInt64: (known: UInt64, permitted: UInt64)]> = Mutex([:])
  }

  private let answers: Answers = Answers()
  private let selection: LogSelection
  private let rights: ObjectRights
  /// See `OrderPosition.rights`.
  let fingerprint: UInt64

  init(_ selection: LogSelection, _ rights: ObjectRights) {
    self.selection = selection
    self.rights = rights
    fingerprint = rights.fingerprint(selection.names, selection.prefixes)
  }

  var version: UInt64 { rights.version }

  func updated(to current: ObjectRights) -> PermittedLogs {
    current.version == rights.version ? self : PermittedLogs(selection, current)
  }

  func contains(_ name: String) -> Bool { selection.contains(name) && rights.permits(name) }

  /// Only its full name selects a queue.
  func contains(_ log: LogLabel) -> Bool {
    let (word, bit): (UInt64, UInt64) = (log.id / 64, 1 << (log.id % 64))
    return answers.words.withLock { words in
      var bits: (known: UInt64, permitted: UInt64) = words[word] ?? (0, 0)
      if bits.known & bit == 0 {
        bits.known |= bit
        if !log.belongsToQueue || selection.names.contains(log.name), contains(log.name) {
          bits.permitted |= bit
        }
        if words.count >= Answers.maxWords { words = [:] }
        words[word] = bits
      }
      return bits.permitted & bit != 0
    }
  }

  /// The logs that leave the read at `position`, and those that join it without their earlier records. Names only logs that
  /// the consumer may read now, or could read under `former`.
  func gaps(
    since former: PermittedLogs, at position: OrderPosition, _ logs: OrderReader<LinuxDisk>.Logs,
    _ reader: OrderReader<LinuxDisk>
  ) throws(CommitLogError) -> [OrderGap] {
    guard position.rights != fingerprint else { return [] }
    // The position is from an earlier call, whose rules are not known.
    guard position.rights == former.fingerprint else { return [OrderGap(.accessChanged)] }
    var gaps: [OrderGap] = []
    for log in logs.labels {
      let wasPermitted = former.contains(log)
      guard wasPermitted != contains(log) else { continue }
      if !wasPermitted, try !reader.hasRecords(of: log, before: position, logs) { continue }
      gaps.append(OrderGap(.accessChanged, log: log.name, logID: log.id))
    }
    return gaps
  }
}
