import CommitLog
import Raft

/// All logs except the default log. Part of the replicated state. Copies are cheap, also when one of them changes.
package struct LogTable: Sendable, Equatable {
  /// Maximum number of named logs.
  package static let limit = 100_000

  private struct Name: Keyed {
    let key: String
    let id: UInt64
  }

  private var logs = SortedTree<NamedLog>()
  private var names = SortedTree<Name>()
  /// The highest id that a log has had.
  package private(set) var lastID: UInt64 = 0

  package init() {}

  init(_ states: [NamedLogState], lastID: UInt64) {
    for state in states { insert(NamedLog(state)) }
    self.lastID = max(self.lastID, lastID)
  }

  package static func == (left: LogTable, right: LogTable) -> Bool {
    left.lastID == right.lastID && left.all.elementsEqual(right.all)
  }

  package var count: Int { logs.count }
  /// Whether a named log has ever existed. Until then, all records on disk belong to the default log.
  package var wasUsed: Bool { lastID > 0 }
  /// In the order of their creation.
  package var all: FlattenSequence<[[NamedLog]]> { logs.all }

  package subscript(id id: UInt64) -> NamedLog? { logs[id] }

  /// - Parameter name: a valid name of a log.
  package subscript(name: String) -> NamedLog? { names[name].flatMap { logs[$0.id] } }

  /// Passes the logs after the name `after` whose names start with `prefix` to `body`, by name, until it returns false.
  package func forEach(_ prefix: String, after: String = "", while body: (NamedLog) -> Bool) {
    names.forEach(from: max(prefix, after)) { name in
      name.key == after || name.key.hasPrefix(prefix) && logs[name.id].map(body) == true
    }
  }

  /// The log with the oldest record; nil if none has records.
  var oldest: NamedLog? {
    var oldest = (id: UInt64(0), index: UInt64.max)
    logs.scan { log in
      guard !log.pointee.offsets.isEmpty, log.pointee.start.index < oldest.index else { return }
      oldest = (log.pointee.id, log.pointee.start.index)
    }
    return logs[oldest.id]
  }

  /// The sum of `NamedLog.bytes`.
  var bytes: UInt64 {
    var sum: UInt64 = 0
    logs.scan { sum += $0.pointee.bytes }
    return sum
  }

  /// The logs that have limits of their own, or a start to look up.
  var limited: [NamedLog] {
    var found: [NamedLog] = []
    logs.scan { if $0.pointee.hasLimits || $0.pointee.start.isRough { found.append($0.pointee) } }
    return found
  }

  /// The last entry that no named log needs, nor any entry before it; `.max` if they need none at all.
  package var lastUnneeded: UInt64 { oldest.map { max(1, $0.start.index) - 1 } ?? .max }

  // MARK: Applying entries

  /// Applies a change that was appended at `time`.
  mutating func apply(_ change: LogChange, at time: UInt64) {
    if !change.name.isEmpty {
      insert(
        NamedLog(
          id: change.log, name: change.name, settings: change.settings ?? LogSettings(), at: time))
    } else if change.deletes {
      if let log = logs[change.log] { names.remove(log.name) }
      logs.remove(change.log)
    } else {
      logs.change(change.log) { log in
        if let settings = change.settings { log.settings = settings }
        if let start = change.start { log.moveStart(to: start) }
      }
    }
  }

  /// Applies a part of the entry `index`.
  mutating func add(_ part: PartHeader, in index: UInt64) {
    logs.change(part.log) { $0.add(part, in: index) }
  }

  /// The change that creates a log.
  func creation(of name: String, _ settings: LogSettings = LogSettings()) -> LogChange {
    var change = LogChange(of: lastID + 1)
    change.name = name
    change.settings = settings
    return change
  }

  private mutating func insert(_ log: NamedLog) {
    logs.insert(log)
    names.insert(Name(key: log.name, id: log.id))
    lastID = max(lastID, log.id)
  }
}
