package import ClusterProtocol

/// The positions of consumers, by name. Part of the replicated state.
package struct CursorTable: Equatable, Sendable {
  /// Maximum number of cursors, without the offsets of Kafka's groups.
  package static let limit = 10_000
  /// Maximum number of those offsets, and of their `bytes`.
  package static let maxOffsets = 100_000
  package static let maxOffsetBytes = 64 << 20

  private struct Item: Keyed, Equatable {
    let key: String
    var cursor: CursorState
  }

  private struct Offset: Keyed {
    let key: String
    let log: UInt64

    init(_ cursor: CursorState) { (key, log) = ("\(cursor.name)/\(cursor.log)", cursor.log) }
  }

  private var items = SortedTree<Item>()
  /// Finds the cursors of a group of Kafka clients.
  private var offsets = SortedTree<Offset>()
  private var offsetBytes = 0
  package private(set) var creators = SubjectCounts()

  package init() {}

  init(_ cursors: [CursorState]) { for cursor in cursors { apply(cursor) } }

  package static func == (left: Self, right: Self) -> Bool {
    left.items.all.elementsEqual(right.items.all)
  }

  /// What identifies a cursor. "~" comes after all characters of names, so the cursors of each log are neighbours.
  static func key(_ name: String, _ log: UInt64) -> String { log == 0 ? name : "~\(log)/\(name)" }

  /// - Parameter log: id of a named log; 0 for the default log.
  package subscript(name: String, of log: UInt64 = 0) -> CursorState? {
    items[Self.key(name, log)]?.cursor
  }

  /// What `limit` applies to.
  package var count: Int { items.count - offsets.count }

  /// All cursors by name, so that equal tables are serialized to the same bytes.
  package var sorted: [CursorState] { items.all.map(\.cursor) }

  /// The first `limit` cursors after the name `after` whose names start with `prefix`.
  package func page(_ prefix: String, after: String, of log: UInt64 = 0, limit: Int)
    -> [CursorState]
  {
    let (prefix, after) = (Self.key(prefix, log), Self.key(after, log))
    var found: [CursorState] = []
    items.forEach(from: max(prefix, after)) { item in
      if item.key == after { return true }
      guard found.count < limit, item.key.hasPrefix(prefix), item.cursor.log == log else {
        return false
      }
      found.append(item.cursor)
      return true
    }
    return found
  }

  /// The offset of the first record that some cursor has not passed, by the ids of the logs that have cursors.
  package var firstNeeded: [UInt64: UInt64] {
    var needed: [UInt64: UInt64] = [:]
    items.scan {
      let (log, offset) = ($0.pointee.cursor.log, $0.pointee.cursor.nextOffset)
      if offset < needed[log] ?? .max { needed[log] = offset }
    }
    return needed
  }

  /// The cursors whose next offset is in the range for their log's id.
  package func within(_ ranges: [UInt64: Range<UInt64>]) -> [CursorState] {
    // This runs for each truncation, so most cursors are ruled out without hashing.
    guard let low = ranges.values.map(\.lowerBound).min(),
      let high = ranges.values.map(\.upperBound).max()
    else { return [] }
    var found: [CursorState] = []
    items.scan {
      let (log, offset) = ($0.pointee.cursor.log, $0.pointee.cursor.nextOffset)
      if (low..<high).contains(offset), ranges[log]?.contains(offset) == true {
        found.append($0.pointee.cursor)
      }
    }
    return found
  }

  /// The ids of the logs in which a group of Kafka clients has offsets.
  package func logs(ofGroup name: String, limit: Int = .max) -> [UInt64] {
    let prefix = "\(KafkaGroupName.cursorPrefix)\(name)/"
    var found: [UInt64] = []
    offsets.forEach(from: prefix) { offset in
      guard offset.key.hasPrefix(prefix) else { return false }
      found.append(offset.log)
      return found.count < limit
    }
    return found
  }

  package func hasOffsets(ofGroup name: String) -> Bool { !logs(ofGroup: name, limit: 1).isEmpty }

  package func hasRoom(forOffset cursor: CursorState) -> Bool {
    guard let old = self[cursor.name, of: cursor.log] else {
      return offsets.count < Self.maxOffsets && offsetBytes + cursor.bytes <= Self.maxOffsetBytes
    }
    return offsetBytes + cursor.metadata.utf8.count - old.metadata.utf8.count <= Self.maxOffsetBytes
  }

  /// Removes the cursors of a named log.
  mutating func removeAll(of log: UInt64) {
    guard items.count > 0 else { return }
    for cursor in page("", after: "", of: log, limit: .max) { remove(cursor.name, of: log) }
  }

  /// Applies a log entry, which was appended at `time`.
  mutating func apply(_ entry: CursorsEntry, at time: UInt64) {
    for var cursor in entry.cursors {
      cursor.updated = time
      apply(cursor)
    }
    for group in entry.kafkaGroups where group.deletes {
      for log in logs(ofGroup: group.name) {
        remove(KafkaGroupName.cursorPrefix + group.name, of: log)
      }
    }
  }

  /// Stores a cursor, or removes it if its revision is 0.
  package mutating func apply(_ cursor: CursorState) {
    guard cursor.revision > 0 else { return remove(cursor.name, of: cursor.log) }
    var item = Item(key: Self.key(cursor.name, cursor.log), cursor: cursor)
    let before = items[item.key]?.cursor
    if let before {
      item.cursor.creator = before.creator
      items.change(item.key) { $0 = item }
    } else {
      items.insert(item)
      creators.add(1, to: cursor.creator)
    }
    guard cursor.isKafkaOffset else { return }
    if before == nil { offsets.insert(Offset(cursor)) }
    offsetBytes += item.cursor.bytes - (before?.bytes ?? 0)
  }

  private mutating func remove(_ name: String, of log: UInt64) {
    guard let cursor = self[name, of: log] else { return }
    items.remove(Self.key(name, log))
    creators.add(-1, to: cursor.creator)
    guard cursor.isKafkaOffset else { return }
    offsets.remove(Offset(cursor).key)
    offsetBytes -= cursor.bytes
  }
}

extension CursorState {
  package var isKafkaOffset: Bool { name.hasPrefix(KafkaGroupName.cursorPrefix) }
  /// At least the serialized size.
  package var bytes: Int { 64 + name.utf8.count + metadata.utf8.count + creator.utf8.count }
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
