package import CommitLog

/// A log's live records in a missing pack.
package struct LostRecords: Sendable, Equatable {
  enum Kind { case records, jobs, notesOfJobs }

  /// The name that users know.
  package let log: String
  /// The log's first offset.
  let start: UInt64
  /// They end at `.max` if a link to them is damaged.
  let offsets: Range<UInt64>
  /// The offset at which the log has to start to do without them.
  package let end: UInt64
  var kind: Kind = .records

  /// How an operator gives them up, and which other records that deletes.
  package var advice: String {
    func text(_ offsets: Range<UInt64>) -> String {
      offsets.count == 1
        ? "offset \(offsets.lowerBound)" : "offsets \(offsets.lowerBound)-\(offsets.upperBound - 1)"
    }
    guard kind == .records else {
      let loss: String =
        kind == .notesOfJobs
        ? "its jobs' attempts and errors, and its finished ids"
        : end == .max ? "some of its jobs" : "its jobs within \(text(offsets))"
      return "delete the queue \(log), and create it again. It has lost \(loss). "
        + "First stop its clients, and copy the jobs that are left with \"distlog-client consume --log \(log) --frame json\""
        + (kind == .jobs && end < .max ? ", and again with --from \(end)" : "")
        + "; \"produce --frame json\" adds them again"
    }
    var advice: String =
      "truncate the log \(log) "
      + (end == .max ? "past the records that no server can read" : "before offset \(end)")
    if end < .max, !offsets.isEmpty { advice += ". The loss is within \(text(offsets))" }
    var others: [Range<UInt64>] = []
    if start < offsets.lowerBound { others.append(start..<offsets.lowerBound) }
    if offsets.upperBound < end { others.append(offsets.upperBound..<end) }
    guard !others.isEmpty else { return advice }
    return advice + ". The truncation also deletes "
      + others.map(text).joined(separator: " and ") + ", which the missing pack does not have: "
      + "copy what you need first"
  }
}

/// Why a missing pack cannot be replaced by an empty one.
package enum GapContent: Sendable {
  case lost(LostRecords)
  /// It may have live records. Searching for them has failed with this error.
  case unknown(CommitLogError)
}
