package import ClusterProtocol

/// The positions of consumers, by name. Part of the replicated state.
package struct CursorTable: Equatable, Sendable {
  /// Maximum number of cursors.
  package static let limit = 10_000

  /// By `key`.
  private var cursors: [String: CursorState] = [:]
  /// The keys in order, for lists in pages.
  private var names: [String] = []
  package private(set) var creators = SubjectCounts()

  package init() {}

  init(_ cursors: [CursorState]) {
    self.cursors = Dictionary(
      cursors.map { (Self.key($0.name, $0.log), $0) }, uniquingKeysWith: { $1 })
    names = self.cursors.keys.sorted()
    for cursor in self.cursors.values { creators.add(1, to: cursor.creator) }
  }

  /// What identifies a cursor. "~" comes after all characters of names, so the cursors of each log are neighbours.
  static func key(_ name: String, _ log: UInt64) -> String { log == 0 ? name : "~\(log)/\(name)" }

  /// - Parameter log: id of a named log; 0 for the default log.
  package subscript(name: String, of log: UInt64 = 0) -> CursorState? {
    cursors[Self.key(name, log)]
  }

  package var count: Int { cursors.count }

  /// All cursors by name, so that equal tables are serialized to the same bytes.
  package var sorted: [CursorState] { names.compactMap { cursors[$0] } }

  /// The first `limit` cursors after the name `after` whose names start with `prefix`.
  package func page(_ prefix: String, after: String, of log: UInt64 = 0, limit: Int)
    -> [CursorState]
  {
    let (prefix, after) = (Self.key(prefix, log), Self.key(after, log))
    var found: [CursorState] = []
    for name in names[place(of: max(prefix, after))...] where name != after {
      guard found.count < limit, name.hasPrefix(prefix), let cursor = cursors[name],
        cursor.log == log
      else { break }
      found.append(cursor)
    }
    return found
  }

  /// Where a name is in `names`, or where it belongs.
  private func place(of name: String) -> Int {
    var (low, high) = (0, names.count)
    while low < high {
      let middle = (low + high) / 2
      if names[middle] < name { low = middle + 1 } else { high = middle }
    }
    return low
  }

  /// The offset of the first record that some cursor has not passed, by the ids of the logs that have cursors.
  package var firstNeeded: [UInt64: UInt64] {
    Dictionary(cursors.values.lazy.map { ($0.log, $0.nextOffset) }, uniquingKeysWith: min)
  }

  /// The cursors whose next offset is in the range for their log's id, in no order.
  package func within(_ ranges: [UInt64: Range<UInt64>]) -> [CursorState] {
    // This runs for each truncation, so most cursors are ruled out without hashing.
    guard let low = ranges.values.map(\.lowerBound).min(),
      let high = ranges.values.map(\.upperBound).max()
    else { return [] }
    return cursors.values.filter {
      (low..<high).contains($0.nextOffset) && ranges[$0.log]?.contains($0.nextOffset) == true
    }
  }

  /// Removes the cursors of a named log.
  mutating func removeAll(of log: UInt64) {
    let own = place(of: Self.key("", log))..<place(of: Self.key("~", log))
    guard !own.isEmpty else { return }
    for name in names[own] {
      creators.add(-1, to: cursors.removeValue(forKey: name)?.creator ?? "")
    }
    names.removeSubrange(own)
  }

  /// Applies a log entry, which was appended at `time`.
  mutating func apply(_ entry: CursorsEntry, at time: UInt64) {
    for var cursor in entry.cursors {
      cursor.updated = time
      let key = Self.key(cursor.name, cursor.log)
      let before = cursors[key]
      if let before { cursor.creator = before.creator }
      if before == nil, cursor.revision > 0 {
        creators.add(1, to: cursor.creator)
        names.insert(key, at: place(of: key))
      } else if before != nil, cursor.revision == 0 {
        creators.add(-1, to: cursor.creator)
        names.remove(at: place(of: key))
      }
      cursors[key] = cursor.revision == 0 ? nil : cursor
    }
  }
}

/// A client's request to create, move or delete a cursor.
package struct CursorChange: Sendable {
  package var name: String
  /// Name of a named log; nil for the default log.
  package var log: String?
  /// The new position; nil deletes the cursor.
  package var nextOffset: UInt64?
  /// The revision that the cursor must have, 0 if it must not exist; nil permits any.
  package var expectedRevision: UInt64?
  /// The history of the batch in which the consumer has reached `nextOffset`; nil permits any.
  package var history: UInt64?
  package var allowsRewind = false
  package var metadata = ""
  /// Who asks for the change.
  package var subject = ""

  package init(name: String, nextOffset: UInt64? = nil) {
    self.name = name
    self.nextOffset = nextOffset
  }

  /// The cursor after this change; revision 0 if it is deleted.
  ///
  /// - Parameters:
  ///   - current: the cursor now; nil if it does not exist.
  ///   - revision: the new revision, the number of the entry. So no revision is used twice, even if the cursor is deleted
  ///     and created again.
  ///   - log: the log's id.
  ///   - end: the end of the log.
  package func applied(
    to current: CursorState?, revision: UInt64, log: UInt64, end: UInt64, isTableFull: Bool
  ) throws(CursorRefusal) -> CursorState {
    if let expectedRevision, expectedRevision != current?.revision ?? 0 {
      // The client repeats a commit whose response it has not got. `metadata` is its idempotency key.
      if let current, !metadata.isEmpty, metadata == current.metadata,
        nextOffset == current.nextOffset, current.revision > expectedRevision
      {
        return current
      }
      throw .otherRevision(current)
    }
    var new = CursorState()
    new.name = name
    new.log = log
    guard let nextOffset else {
      guard current != nil else { throw .notFound }
      return new
    }
    guard nextOffset <= end else { throw .beyondEnd(end) }
    if let current, nextOffset < current.nextOffset, !allowsRewind { throw .rewind(current) }
    guard current != nil || !isTableFull else { throw .tooMany(limit: CursorTable.limit) }
    new.nextOffset = nextOffset
    new.revision = revision
    new.metadata = metadata
    return new
  }
}

/// Why a cursor was not changed.
package enum CursorRefusal: Error, Equatable, Sendable {
  case notFound
  /// The cursor has another revision than the request expects. nil: it does not exist.
  case otherRevision(CursorState?)
  /// The change would move the cursor back from its present position.
  case rewind(CursorState)
  /// The new position is beyond the end of the log.
  case beyondEnd(UInt64)
  /// The consumer has read records that a restore or a recovery has given up.
  case abandoned
  case tooMany(limit: Int)
  /// This subject has created as many cursors as it may.
  case subjectLimit(String, limit: Int)
}
