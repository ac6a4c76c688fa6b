import ClusterProtocol
import CommitLog
import LogState
import Raft
import Replication

/// Two logs whose records only a cursor keeps: one cursor never moves, and the other follows closely. It also checks which of
/// the holds end (rule 39).
final class HoldClients: AppendCaller {
  private struct Log {
    let isIdle: Bool
    var offsets: Range<UInt64> = 0..<0
    var cursor: UInt64 = 0

    var heldRecords: Int { offsets.clamped(to: cursor..<UInt64.max).count }
  }

  static let idle: String = "held.idle"
  static let logs: [String] = [idle, "held.active"]
  /// Time between two calls of `step`, in nanoseconds.
  static let interval: UInt64 = 20_000_000
  static let recordBytes: Int = 2_000
  private static let cursor: String = "holder"
  /// By so many records the active cursor lags.
  private static let lag: UInt64 = 8

  let subject: String = ""
  let hasUnanswered: Bool = false
  var cut: LogFailure?
  /// Whether a write was refused for lack of space since this was last reset.
  var wasRefused: Bool = false
  /// When a majority of the disks was last near its limit.
  var lastScarce: UInt64?
  /// The leader and the voters that it cannot rely on, and since when that is so.
  var shortage: (nodes: [Int], since: UInt64) = ([], 0)
  private var steps: Int = 0
  /// The last checked entry.
  private var index: UInt64 = 0
  /// By id.
  private var known: [UInt64: Log] = [:]

  var idleRecords: Int { known.values.first(where: \.isIdle)?.heldRecords ?? 0 }

  func committed(_ requests: UnsafeBufferPointer<AppendBatch.Request>, term: UInt64) {}

  func failed(_ request: AppendBatch.Request, _ failure: LogFailure) {
    if case .diskFull = failure { wasRefused = true }
  }

  /// The requests for a leader that has applied `state`.
  func step(_ state: ReplicatedState, value: [UInt8]) -> [TopicClients.Request] {
    steps += 1
    return Self.logs.filter { $0 == Self.idle || steps % 3 == 0 }.map { name in
      guard let log = state.logs[name] else {
        var settings: LogSettings = LogSettings(retentionBytes: -1, retentionMs: -1)
        (settings.retentionRecords, settings.retainForCursors) = (2, 1)
        return .command(.changeLog(LogRequest(name, .create(settings, ifNotExists: true))))
      }
      let end: UInt64 = log.offsets.upperBound
      let wanted: UInt64 = name == Self.idle ? 0 : end - min(end, Self.lag)
      guard let next = state.cursors[Self.cursor, of: log.id]?.nextOffset, next + 2 > wanted else {
        var change: CursorChange = CursorChange(name: Self.cursor, nextOffset: wanted)
        change.log = name
        return .command(.changeCursor(change))
      }
      let batch: AppendBatch = AppendBatch()
      batch.add([Record(value: value)], log: name, wantsInlineFailure: true, for: self)
      return .append(batch)
    }
  }

  /// Checks the newly committed entries. Returns how many of them end a hold.
  func follow(_ oracle: Oracle) throws -> Int {
    var ended: Int = 0
    while index < oracle.lastCommitted {
      index += 1
      let (entry, idleBefore): (DecodedEntry, Int) = (oracle.entry(index), idleRecords)
      for cursor in entry.cursors.cursors where cursor.name == Self.cursor {
        known[cursor.log]?.cursor = cursor.nextOffset
      }
      for change in entry.logs.changes {
        if Self.logs.contains(change.name) {
          known[change.log] = Log(isIdle: change.name == Self.idle)
        }
        if change.deletes { known[change.log] = nil }
        guard let log = known[change.log], let start = change.start?.offset,
          start > log.offsets.lowerBound
        else { continue }
        known[change.log]?.offsets = start..<log.offsets.upperBound
        guard start > log.cursor else { continue }
        try checkEnd(ofHoldOn: log, idleRecords: idleBefore, at: oracle.now)
        ended += 1
      }
      for part in oracle.parts[index] ?? [] {
        guard let start = known[part.log]?.offsets.lowerBound else { continue }
        known[part.log]?.offsets = start..<part.endOffset
      }
    }
    return ended
  }

  /// The limits leave time for the search and its commit, while records go on arriving.
  private func checkEnd(ofHoldOn log: Log, idleRecords: Int, at now: UInt64) throws {
    guard let lastScarce, now - lastScarce < 3 * Plan.second else {
      throw Breach("too early: entry \(index) ends a hold, although a majority has space")
    }
    guard log.isIdle || idleRecords < 3 * log.heldRecords + 16 else {
      throw Breach(
        "out of order: entry \(index) ends the active cursor's hold, while the idle one has \(idleRecords) records"
      )
    }
  }
}
