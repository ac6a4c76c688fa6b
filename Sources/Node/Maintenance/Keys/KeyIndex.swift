package import CommitLog
import Protobuf

/// The last offset of each key of one log, or of each partition of a topic, in 30 to 38 bytes a key. One thread at a time may use it.
package final class KeyIndex: @unchecked Sendable {
  package enum Progress: Sendable {
    case current
    /// The step is used up.
    case behind
    case wouldBlock
    /// There is no memory for the key of the record at `end`.
    case full
  }

  /// From so many keys on there are `manyTables`, so that growth needs neither a long pause nor a second copy of all keys.
  private static let manyKeys: Int = 16_384
  private static let manyTables: Int = 256
  package static let readBytes: Int = 256 << 10

  private let share: KeyIndexBudget.Share
  private let secret: (UInt64, UInt64)
  private var tables: [KeyTable] = [KeyTable()]
  /// By partition.
  private var cursors: [LogCursor] = []
  private var keyedRecords: UInt64 = 0
  private(set) var bytes: Int = 0
  /// The sum of `StoredRecords.Element.work` over all that was read.
  private(set) var work: Int = 0

  init(_ share: KeyIndexBudget.Share, secret: (UInt64, UInt64)) {
    (self.share, self.secret) = (share, secret)
  }

  deinit { share.release(bytes) }

  /// All records before this offset are mapped.
  var end: UInt64 { end(of: 0) }
  var keys: Int { tables.reduce(0) { $0 + $1.count } }
  /// How many of the mapped records are not the last of their key.
  package var superseded: UInt64 { keyedRecords - UInt64(keys) }

  func cursor(of partition: Int) -> LogCursor {
    partition < cursors.count ? cursors[partition] : LogCursor(nextOffset: 0)
  }

  func end(of partition: Int) -> UInt64 {
    partition < cursors.count ? cursors[partition].nextOffset : 0
  }

  /// Has the records of a partition mapped again. Until that is done, a key's offset may not be its last.
  func rewind(_ partition: Int) { cursors[partition] = LogCursor(nextOffset: 0) }

  /// The record may be a tombstone, and may have been deleted or removed since.
  func lastOffset(of key: [UInt8]) -> UInt64? {
    key.withUnsafeBytes { lastOffset(ofBytes: $0) }
  }

  func lastOffset(ofBytes key: UnsafeRawBufferPointer) -> UInt64? {
    let hash = KeyHash(key, secret: secret).inPartition(0)
    return tables[Self.table(of: hash, among: tables.count)].offset(of: hash)
  }

  /// The last offset of a key in each partition that has one.
  func lastOffsets(of key: [UInt8]) -> [(partition: Int, offset: UInt64)] {
    let hash: KeyHash = key.withUnsafeBytes { KeyHash($0, secret: secret) }
    return tables[Self.table(of: hash, among: tables.count)].slots(ofAnyPartition: hash).map {
      (partition: $0.hash.partition, offset: $0.end - 1)
    }
  }

  /// Maps the next of these records. Large ones count several times for `maxRecords`.
  package func update<D: Disk>(
    from reader: LogReader<D>, of log: PartTree, as partition: Int = 0, in offsets: Range<UInt64>,
    maxRecords: Int, reach: Reach
  ) throws(CommitLogError) -> Progress {
    while cursors.count <= partition { cursors.append(LogCursor(nextOffset: 0)) }
    if end(of: partition) < offsets.lowerBound {
      cursors[partition] = LogCursor(nextOffset: offsets.lowerBound)
    }
    let before: Int = work
    while end(of: partition) < offsets.upperBound {
      guard work - before < maxRecords else { return .behind }
      var (next, refused): (LogCursor, UInt64?) = (cursors[partition], nil)
      let outcome: ReadOutcome = try reader.read(
        &next, of: log, limit: offsets.upperBound, maxRecords: maxRecords - (work - before),
        maxBytes: Self.readBytes,
        reach: reach
      ) { refused = add($0, to: partition, evicts: reach != .memory) }
      cursors[partition] = refused.map { LogCursor(nextOffset: $0) } ?? next
      guard outcome == .run else { return outcome == .atEnd ? .current : .wouldBlock }
      guard refused == nil else { return reach == .memory ? .wouldBlock : .full }
    }
    return .current
  }

  /// Returns the offset of the first record for which there is no memory.
  private func add(_ run: RecordRun, to partition: Int, evicts: Bool) -> UInt64? {
    for record in StoredRecords(run) {
      work += record.work
      guard let key = record.keyAndKind?.key else { continue }
      let hash = KeyHash(key, secret: secret).inPartition(partition)
      while case let place = Self.table(of: hash, among: tables.count),
        !tables[place].set(record.offset, of: hash)
      {
        guard grow(place, evicts: evicts) else { return record.offset }
      }
      keyedRecords += 1
    }
    return nil
  }

  private static func table(of hash: KeyHash, among count: Int) -> Int {
    Int(truncatingIfNeeded: hash.low) & (count - 1)
  }

  private func grow(_ place: Int, evicts: Bool) -> Bool {
    let used: [KeyTable.Slot] = tables[place].used
    var groups: [[KeyTable.Slot]] = [used]
    if tables.count == 1, used.count >= Self.manyKeys {
      groups = Array(repeating: [], count: Self.manyTables)
      for slot in used { groups[Self.table(of: slot.hash, among: Self.manyTables)].append(slot) }
    }
    let new: [KeyTable] = groups.map { KeyTable($0) }
    let added: Int = new.reduce(0) { $0 + $1.bytes } - tables[place].bytes
    guard share.reserve(added, evicts: evicts) else { return false }
    bytes += added
    tables.replaceSubrange(place...place, with: new)
    return true
  }

  /// Forgets the keys whose last record is gone.
  func purge(keeping isKept: (_ partition: Int, _ offset: UInt64) -> Bool) {
    for place in tables.indices {
      let new: KeyTable = KeyTable(
        tables[place].slots.filter { $0.end > 0 && isKept($0.hash.partition, $0.end - 1) })
      let freed: Int = tables[place].bytes - new.bytes
      guard freed >= 0 else { continue }
      share.release(freed)
      bytes -= freed
      tables[place] = new
    }
  }
}

extension StoredRecords.Element {
  /// What the record counts for in a step.
  var work: Int { 1 + content.count / 256 }

  /// Nil for a record without a key.
  var keyAndKind: (key: UnsafeRawBufferPointer, isTombstone: Bool)? {
    var reader: WireReader = WireReader(content)
    var key: UnsafeRawBufferPointer = UnsafeRawBufferPointer(start: nil, count: 0)
    var (hasEmptyKey, isTombstone): (Bool, Bool) = (false, false)
    do throws(ProtobufError) {
      while let tag = try reader.next() {
        switch tag {
        case .length(8): key = try reader.content()
        case .varint(12): hasEmptyKey = try reader.bool()
        case .varint(13): isTombstone = try reader.bool()
        default: try reader.skip(tag)
        }
      }
    } catch {
      // So compaction keeps what it cannot parse.
      return nil
    }
    return key.count > 0 || hasEmptyKey ? (key, isTombstone) : nil
  }
}
