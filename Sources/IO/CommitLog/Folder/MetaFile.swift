/// Whether a replicated log may have lost acknowledged entries at its end (docs/internals/raft-rules.md, rule 32).
package struct TailDoubt: Equatable, Sendable {
  /// True from the removal of a torn write that may have been acknowledged until the log is confirmed to be complete.
  package var isOpen = false
  /// Number of torn writes removed from this log so far. Other servers recognize a new loss by a higher number.
  package var cuts: UInt32 = 0
}

/// The contents of a log's `meta` file: its start, its end, and what is known to be committed.
struct LogMeta: Equatable, Sendable {
  static let slotBytes = 120

  /// Whether the log was closed cleanly. Only then are all fields up to date.
  var isClean = false
  /// The lowest readable offset.
  var startOffset: UInt64 = 0
  /// First index of the log's first segment. Older segments on disk are left from an interrupted removal.
  var firstIndex: UInt64 = 1
  /// Entries up to this index are never replaced. Damage up to this index is never treated as a torn write.
  var commitMark: UInt64 = 0
  var nextOffset: UInt64 = 0
  var nextIndex: UInt64 = 1
  var lastTerm: UInt64 = 0
  var lastLogTime: UInt64 = 0
  var maxTimestamp: UInt64 = 0
  /// First index of the last segment.
  var lastSegment: UInt64 = 1
  /// End of the last frame in the last segment's store file, in bytes.
  var storeEnd: UInt64 = 0
  var tailDoubt = TailDoubt()
  /// Whether packs have the live records of all entries before `firstIndex`. Then a missing pack is damage.
  var hasPacks = false

  /// Marks the log's end as in doubt: acknowledged entries may be lost. Make this durable before removing any entry.
  mutating func noteTailLoss() {
    isClean = false
    tailDoubt.isOpen = true
    tailDoubt.cuts &+= 1
  }
}

/// The file `meta` of a log. It is a `TwoSlotFile` with these fields:
///
///     byte  size  field
///        0     4  magic "DLMT"
///        8     2  format, 1
///       10     2  flags: bit 0 = closed cleanly, bit 1 = the log's end is in doubt, bit 2 = has packs
///       12     4  number of torn writes removed
///       24    16  log instance id
///       40    80  the numbers of `LogMeta`, 8 bytes each, in order of declaration
struct MetaFile<File: DiskFile>: Sendable {
  private let logInstanceID: UniqueID
  private(set) var slots: TwoSlotFile<File>
  private(set) var current = LogMeta()
  /// The commit mark that the file is sure to contain after a power failure.
  private(set) var durableCommitMark: UInt64 = 0

  private init(_ file: File, _ logInstanceID: UniqueID) {
    self.logInstanceID = logInstanceID
    slots = TwoSlotFile(file, magic: 0x544D_4C44, slotBytes: [LogMeta.slotBytes])
  }

  /// Creates the file, with `meta` in both slots.
  init(creating file: File, logInstanceID: UniqueID, _ meta: LogMeta) throws(CommitLogError) {
    self.init(file, logInstanceID)
    try writeDurably(meta)
  }

  /// Reads the newer valid slot. Reports an invalid slot to `note`.
  ///
  /// - Parameter forWriting: makes the file durable first. An earlier process may have written the newer slot only to
  ///   the page cache, and the next write overwrites the older one.
  init(
    reading file: File, forWriting: Bool = false, logInstanceID: UniqueID, note: (String) -> Void
  ) throws(CommitLogError) {
    self.init(file, logInstanceID)
    if forWriting {
      try file.sync()
      file.dropCache()
    }
    let (newest, flaws) = slots.read { (content) throws(CommitLogError) in
      try MetaFile.decode(content, file, logInstanceID)
    }
    guard let newest else { throw flaws[0] }
    for flaw in flaws {
      guard case .corrupt = flaw else { throw flaw }
      note("one of the two copies in \(file.path) is damaged, the other one is used: \(flaw)")
    }
    current = newest
  }

  /// Writes `meta` to one slot, without a sync.
  mutating func write(_ meta: LogMeta) throws(CommitLogError) {
    current = meta
    try slots.write(encoded)
  }

  /// Writes `meta` to both slots, one after the other, with a sync after each.
  mutating func writeDurably(_ meta: LogMeta) throws(CommitLogError) {
    try writeSynced(meta)
    try writeSynced(meta)
  }

  /// Writes `meta` to one slot and syncs the file.
  mutating func writeSynced(_ meta: LogMeta) throws(CommitLogError) {
    current = meta
    try slots.writeSynced(encoded)
    durableCommitMark = meta.commitMark
  }

  private var encoded: SlotContent {
    let flags =
      (current.isClean ? 1 : 0) | (current.tailDoubt.isOpen ? 2 : 0) | (current.hasPacks ? 4 : 0)
      as UInt16
    let numbers = [
      // Most significant byte first, as in the text of a UUID.
      logInstanceID.high.byteSwapped, logInstanceID.low.byteSwapped, current.startOffset,
      current.firstIndex, current.commitMark, current.nextOffset, current.nextIndex,
      current.lastTerm, current.lastLogTime, current.maxTimestamp, current.lastSegment,
      current.storeEnd,
    ]
    return (flags, current.tailDoubt.cuts, numbers)
  }

  private static func decode(
    _ content: SlotContent, _ file: File, _ logInstanceID: UniqueID
  ) throws(CommitLogError) -> LogMeta? {
    let numbers = content.numbers
    let id = UniqueID(high: numbers[0].byteSwapped, low: numbers[1].byteSwapped)
    guard id == logInstanceID else {
      throw .foreign(file: file.path, expected: "\(logInstanceID)", found: "\(id)")
    }
    let meta = LogMeta(
      isClean: content.flags & 1 != 0, startOffset: numbers[2], firstIndex: numbers[3],
      commitMark: numbers[4], nextOffset: numbers[5], nextIndex: numbers[6], lastTerm: numbers[7],
      lastLogTime: numbers[8], maxTimestamp: numbers[9], lastSegment: numbers[10],
      storeEnd: numbers[11],
      tailDoubt: TailDoubt(isOpen: content.flags & 2 != 0, cuts: content.count),
      hasPacks: content.flags & 4 != 0)
    let counts = [
      meta.startOffset, meta.firstIndex, meta.commitMark, meta.nextOffset, meta.nextIndex,
      meta.lastTerm, meta.lastSegment, meta.storeEnd,
    ]
    return counts.allSatisfy { $0 < CountLimit.end } && meta.nextIndex >= 1 ? meta : nil
  }
}
