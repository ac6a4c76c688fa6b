package import CommitLog
import Protobuf

/// The last offset of each key of one log, in 30 to 38 bytes a key. One thread at a time may use it.
package final class KeyIndex: @unchecked Sendable {
  package enum Progress: Sendable {
    case current
    /// The step is used up.
    case behind
    /// There is no memory for the key of the record at `end`.
    case full
  }

  /// From so many keys on there are `manyTables`, so that growth needs neither a long pause nor a second copy of all keys.
  private static let manyKeys: Int = 16_384
  private static let manyTables: Int = 256
  static let readBytes: Int = 256 << 10

  private let share: KeyIndexBudget.Share
  private let secret: (UInt64, UInt64)
  private var tables: [KeyTable] = [KeyTable()]
  private var cursor: LogCursor = .init(nextOffset: 0)
  private var keyedRecords: UInt64 = 0
  private(set) var bytes: Int = 0
  /// The sum of `StoredRecords.Element.work` over all that was read.
  private(set) var work: Int = 0

  init(_ share: KeyIndexBudget.Share, secret: (UInt64, UInt64)) {
    (self.share, self.secret) = (share, secret)
  }

  deinit { share.release(bytes) }

  /// All records before this offset are mapped.
  var end: UInt64 { cursor.nextOffset }
  var keys: Int { tables.reduce(0) { $0 + $1.count } }
  /// How many of the mapped records are not the last of their key.
  package var superseded: UInt64 { keyedRecords - UInt64(keys) }

  /// The record may be a tombstone, and may have been deleted or removed since.
  func lastOffset(ofBytes key: UnsafeRawBufferPointer) -> UInt64? {
    let hash = KeyHash(key, secret: secret)
    return tables[Self.table(of: hash, among: tables.count)].offset(of: hash)
  }

  /// Maps the next of these records. Large ones count several times for `maxRecords`. Waits for the disk.
  package func update<D: Disk>(
    from reader: LogReader<D>, of log: PartTree, in offsets: Range<UInt64>, maxRecords: Int
  ) throws(CommitLogError) -> Progress {
    if end < offsets.lowerBound { cursor = LogCursor(nextOffset: offsets.lowerBound) }
    let before: Int = work
    while end < offsets.upperBound {
      guard work - before < maxRecords else { return .behind }
      var (next, refused): (LogCursor, UInt64?) = (cursor, nil)
      let outcome: ReadOutcome = try reader.read(
        &next, of: log, limit: offsets.upperBound, maxRecords: maxRecords - (work - before),
        maxBytes: Self.readBytes
      ) { refused = add($0) }
      cursor = refused.map { LogCursor(nextOffset: $0) } ?? next
      guard outcome == .run else { return .current }
      guard refused == nil else { return .full }
    }
    return .current
  }

  /// Returns the offset of the first record for which there is no memory.
  private func add(_ run: RecordRun) -> UInt64? {
    for record in StoredRecords(run) {
      work += record.work
      guard let key = record.keyAndKind?.key else { continue }
      let hash = KeyHash(key, secret: secret)
      while case let place = Self.table(of: hash, among: tables.count),
        !tables[place].set(record.offset, of: hash)
      {
        guard grow(place) else { return record.offset }
      }
      keyedRecords += 1
    }
    return nil
  }

  private static func table(of hash: KeyHash, among count: Int) -> Int {
    Int(truncatingIfNeeded: hash.low) & (count - 1)
  }

  private func grow(_ place: Int) -> Bool {
    let used: [KeyTable.Slot] = tables[place].used
    var groups: [[KeyTable.Slot]] = [used]
    if tables.count == 1, used.count >= Self.manyKeys {
      groups = Array(repeating: [], count: Self.manyTables)
      for slot in used { groups[Self.table(of: slot.hash, among: Self.manyTables)].append(slot) }
    }
    let new: [KeyTable] = groups.map { KeyTable($0) }
    let added: Int = new.reduce(0) { $0 + $1.bytes } - tables[place].bytes
    guard share.reserve(added) else { return false }
    bytes += added
    tables.replaceSubrange(place...place, with: new)
    return true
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
