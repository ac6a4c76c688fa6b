package import ClusterProtocol

/// The positions of consumers, by name. Part of the replicated state.
package struct CursorTable: Equatable, Sendable {
  /// Maximum number of cursors, without offsets: those of Kafka's groups, and the further partitions of topics' cursors.
  package static let limit = 10_000
  /// Maximum number of those offsets, and of their `bytes`.
  package static let maxOffsets = 100_000
  package static let maxOffsetBytes = 64 << 20

  private struct Place: Comparable {
    let log: UInt64
    let name: String

    static func < (left: Place, right: Place) -> Bool {
      left.log == right.log ? left.name < right.name : left.log < right.log
    }
  }

  private struct Item: Keyed {
    var cursor: CursorState

    var key: Place { Place(log: cursor.log, name: cursor.name) }
  }

  private struct Offset: Comparable, Keyed {
    let name: String
    let log: UInt64

    var key: Offset { self }

    static func < (left: Offset, right: Offset) -> Bool {
      left.name == right.name ? left.log < right.log : left.name < right.name
    }
  }

  private var items = SortedTree<Item>()
  /// Finds the cursors of a group of Kafka clients.
  private var offsets = SortedTree<Offset>()
  private var tally: LogTally = LogTally()
  /// The part of `tally` that is no offset.
  private var native: LogTally = LogTally()

  package init() {}

  init(_ cursors: [CursorState]) { for cursor in cursors { apply(cursor) } }

  package static func == (left: Self, right: Self) -> Bool { left.sorted == right.sorted }

  /// - Parameter log: id of a named log; 0 for the default log.
  package subscript(name: String, of log: UInt64 = 0) -> CursorState? {
    tally.hides(log) ? nil : items[Place(log: log, name: name)]?.cursor
  }

  /// What `limit` applies to.
  package var count: Int { native.total.count }
  package var creators: SubjectCounts { tally.total.subjects }
  /// The cursors of deleted logs that are still in memory.
  package var hiddenCount: Int { items.count - tally.total.count }

  /// All cursors by log and name, so that equal tables are serialized to the same bytes.
  package var sorted: [CursorState] {
    var found: [CursorState] = []
    items.scan { if !tally.hides($0.pointee.cursor.log) { found.append($0.pointee.cursor) } }
    return found
  }

  /// The first `limit` cursors after the name `after` whose names start with `prefix`.
  package func page(_ prefix: String, after: String, of log: UInt64 = 0, limit: Int)
    -> [CursorState]
  {
    tally.hides(log) ? [] : stored(prefix, after: after, of: log, limit: limit)
  }

  private func stored(_ prefix: String, after: String, of log: UInt64, limit: Int) -> [CursorState]
  {
    var found: [CursorState] = []
    items.forEach(from: Place(log: log, name: max(prefix, after))) { item in
      guard found.count < limit, item.cursor.log == log, item.cursor.name.hasPrefix(prefix) else {
        return false
      }
      if after.isEmpty || item.cursor.name != after { found.append(item.cursor) }
      return true
    }
    return found
  }

  /// The offset of the first record that some cursor has not passed, by the ids of the logs that have cursors.
  package var firstNeeded: [UInt64: UInt64] { firstNeeded(activeSince: 0) }

  /// The same for the cursors that were committed at this log time or later.
  package func firstNeeded(activeSince time: UInt64) -> [UInt64: UInt64] {
    var needed: [UInt64: UInt64] = [:]
    items.scan {
      let (log, offset) = ($0.pointee.cursor.log, $0.pointee.cursor.nextOffset)
      if $0.pointee.cursor.updated >= time, offset < needed[log] ?? .max { needed[log] = offset }
    }
    return hiddenCount == 0 ? needed : needed.filter { !tally.hides($0.key) }
  }

  /// The ids of the topics that have a cursor of the whole.
  var wholeTopics: [UInt64] {
    var ids: [UInt64] = []
    items.scan {
      let log: UInt64 = $0.pointee.cursor.log
      if $0.pointee.cursor.topicPartitions > 0, log != ids.last { ids.append(log) }
    }
    return ids
  }

  /// The cursors whose next offset is in the range for their log's id.
  package func within(_ ranges: [UInt64: Range<UInt64>]) -> [CursorState] {
    var found: [CursorState] = []
    for (log, range) in ranges.sorted(by: { $0.key < $1.key }) where !tally.hides(log) {
      items.forEach(from: Place(log: log, name: "")) { item in
        guard item.cursor.log == log else { return false }
        if range.contains(item.cursor.nextOffset) { found.append(item.cursor) }
        return true
      }
    }
    return found
  }

  /// The ids of the logs in which a group of Kafka clients has offsets.
  package func logs(ofGroup name: String, limit: Int = .max) -> [UInt64] {
    let first: Offset = Offset(name: KafkaGroupName.cursorPrefix + name, log: 0)
    var found: [UInt64] = []
    offsets.forEach(from: first) { offset in
      guard offset.name == first.name else { return false }
      if !tally.hides(offset.log) { found.append(offset.log) }
      return found.count < limit
    }
    return found
  }

  package func hasOffsets(ofGroup name: String) -> Bool { !logs(ofGroup: name, limit: 1).isEmpty }

  /// What `maxOffsets` and `maxOffsetBytes` apply to.
  package var offsetUse: (count: Int, bytes: Int) {
    (tally.total.count - count, tally.total.bytes - native.total.bytes)
  }

  package func hasRoom(forOffset cursor: CursorState) -> Bool {
    let offsetBytes: Int = offsetUse.bytes
    guard let old = self[cursor.name, of: cursor.log] else {
      return offsetUse.count < Self.maxOffsets
        && offsetBytes + cursor.bytes <= Self.maxOffsetBytes
    }
    // The commit of a transaction may have passed the limit.
    let growth: Int = cursor.metadata.utf8.count - old.metadata.utf8.count
    return growth <= 0 || offsetBytes + growth <= Self.maxOffsetBytes
  }

  /// Removes the cursors of a named log. `sweep` frees their memory.
  package mutating func removeAll(of log: UInt64) {
    tally.hide(log)
    native.hide(log)
  }

  /// Frees at most `limit` cursors of deleted logs.
  package mutating func sweep(_ limit: Int) {
    var left: Int = limit
    while left > 0, let log = tally.firstHidden {
      for cursor in stored("", after: "", of: log, limit: left) {
        remove(cursor.name, of: log)
        left -= 1
      }
    }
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
    // The result must not depend on how far this server has swept.
    if tally.hides(cursor.log) { sweep(.max) }
    var item = Item(cursor: cursor)
    if let before = items[item.key]?.cursor {
      item.cursor.creator = before.creator
      item.cursor.isInFurtherPartition = before.isInFurtherPartition
      item.cursor.topicPartitions = max(cursor.topicPartitions, before.topicPartitions)
      items.change(item.key) { $0 = item }
      return addToTallies(0, bytes: item.cursor.bytes - before.bytes, for: before)
    }
    sweep(1)
    items.insert(item)
    if cursor.isKafkaOffset { offsets.insert(Offset(name: cursor.name, log: cursor.log)) }
    addToTallies(1, bytes: cursor.bytes, for: cursor)
  }

  private mutating func remove(_ name: String, of log: UInt64) {
    guard let item = items[Place(log: log, name: name)] else { return }
    items.remove(item.key)
    offsets.remove(Offset(name: name, log: log))
    addToTallies(-1, bytes: -item.cursor.bytes, for: item.cursor)
  }

  private mutating func addToTallies(_ count: Int, bytes: Int, for cursor: CursorState) {
    tally.add(count, bytes: bytes, of: cursor.creator, in: cursor.log)
    if !cursor.isKafkaOffset, !cursor.isInFurtherPartition {
      native.add(count, bytes: bytes, of: "", in: cursor.log)
    }
  }
}

extension CursorState {
  package var isKafkaOffset: Bool { name.hasPrefix(KafkaGroupName.cursorPrefix) }
  /// At least the serialized size. A further partition counts with the longest metadata, so that no move exceeds a limit.
  package var bytes: Int {
    let text: Int = isInFurtherPartition ? CursorChange.maxMetadataBytes : metadata.utf8.count
    return 64 + name.utf8.count + text + creator.utf8.count
  }
}

/// A client's request to create, move or delete a cursor.
package struct CursorChange: Sendable {
  package static let maxMetadataBytes: Int = 256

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
  /// For a change in all partitions of `log`: the id of the first, and the offsets that take the place of `nextOffset`.
  package var topic: (id: UInt64, offsets: [UInt64])?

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
    to current: CursorState?, revision: UInt64, log: UInt64, end: UInt64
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
    new.nextOffset = nextOffset
    new.revision = revision
    new.metadata = metadata
    new.missedEnd = missedEnd(of: current, at: nextOffset)
    return new
  }

  /// A consumer may commit what it had read before it learned of a missed change, so the mark stays until the cursor has passed
  /// that. Whoever may rewind the cursor has chosen where it starts anew.
  func missedEnd(of current: CursorState?, at offset: UInt64) -> UInt64 {
    guard let end = current?.missedEnd, offset < end, !allowsRewind else { return 0 }
    return end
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
  /// There is no room for the further partitions of a topic's cursor.
  case tooManyOffsets
  /// This subject has created as many cursors as it may.
  case subjectLimit(String, limit: Int)
}
