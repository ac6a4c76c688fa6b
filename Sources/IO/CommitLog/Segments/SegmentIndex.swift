import Synchronization

/// The position of a frame. Not nested in the generic `SegmentIndex`: Swift would create it at run time, which is slow.
struct IndexEntry: Equatable {
  var relativeOffset: UInt32
  var position: UInt64
}

extension IndexEntry {
  init(_ bytes: [UInt8]) {
    var reader = LittleEndianReader(bytes[...])
    relativeOffset = reader.number()
    position = reader.number()
  }
}

/// A segment's index: the position of each frame in the store. It is a memory-mapped file with one 12-byte entry per
/// frame: offset relative to the segment's base (u32) and byte position (u64), little-endian.
///
/// The index is only a cache of the store: users must verify the frame that an entry points to. There is one writer,
/// and readers on any thread see `count` entries. An access after the end of a mapped file kills the process, so the
/// file is truncated only under the lock that readers hold.
final class SegmentIndex<File: DiskFile>: Sendable {
  static var entryBytes: Int { 12 }
  private static var maxLockAttempts: Int { 256 }

  /// The open index file; nil after `release`, to save file descriptors. The mapping does not need the open file.
  private let file: Mutex<File?>
  private let reopen: @Sendable () throws(CommitLogError) -> File
  private let mapping: FileMapping
  /// Maximum number of entries.
  let capacity: Int
  private let published: Atomic<Int>
  /// Whether the file is readable; nil if not checked yet. Locked while the file is truncated, entries are removed,
  /// or the mapping is read.
  private let readability: Mutex<Bool?>
  /// Size of the file's reserved disk space in bytes.
  private let reservedBytes: Atomic<Int>

  /// Uses the first `count` entries of the file. If `count` is 0, the file is not checked and must be new or known to
  /// be readable: a read error in its mapping kills the process. `disk` opens the file again after `release`.
  init<D: Disk>(
    _ file: File, count: Int, maxBytes: Int, disk: D
  ) throws(CommitLogError) where D.File == File {
    self.file = Mutex(file)
    let path = file.path
    reopen = { () throws(CommitLogError) in try disk.open(path) }
    let size = Int(try file.size())
    let length = max(size, maxBytes, SegmentIndex.entryBytes)
    mapping = try file.map(length)
    capacity = length / SegmentIndex.entryBytes
    published = Atomic(min(count, size / SegmentIndex.entryBytes))
    readability = Mutex(count == 0 ? true : nil)
    // If `count` is 0, an old file is rewritten. It may have holes without disk space, so nothing counts as reserved.
    reservedBytes = Atomic(count == 0 ? 0 : size)
  }

  var count: Int { published.load(ordering: .acquiring) }

  private func openFile() throws(CommitLogError) -> File {
    try file.withLock { (file) throws(CommitLogError) in
      if let file { return file }
      let opened = try reopen()
      file = opened
      return opened
    }
  }

  /// Closes the file, to save a file descriptor after the segment's last write. If needed, it is opened again.
  func release() { file.withLock { $0 = nil } }

  /// Reserves disk space for `entries` entries, by default for as many as the index can hold. If it throws `diskFull`
  /// or `outOfFiles`, nothing has changed.
  func reserve(entries: Int? = nil) throws(CommitLogError) {
    let reserved = reservedBytes.load(ordering: .relaxed)
    let whole = (entries ?? capacity) * SegmentIndex.entryBytes
    guard reserved < whole else { return }
    // Leave no hole in the file: writing to one through the mapping kills the process if the disk is full.
    let file = try openFile()
    try file.allocate(from: UInt64(reserved), to: UInt64(whole))
    // The space must survive a power cut: the next start needs it, and the disk may be full by then.
    try file.sync()
    reservedBytes.store(whole, ordering: .relaxed)
  }

  /// Reserves disk space for all entries that the index can hold; on a full disk, for `entries`.
  func reserve(atLeast entries: Int) throws(CommitLogError) {
    guard reservedBytes.load(ordering: .relaxed) < entries * SegmentIndex.entryBytes else { return }
    do throws(CommitLogError) {
      try reserve()
    } catch .diskFull {
      try reserve(entries: entries)
    }
  }

  /// The entry number `ordinal`; nil if there is none, if the file is unreadable, or if reading would block.
  subscript(ordinal: Int, reach reach: Reach = .disk) -> IndexEntry? {
    reading(reach) { ordinal >= 0 && ordinal < count ? load(ordinal, reach) : nil }
  }

  /// Runs `body` under the lock; nil if the file is unreadable, or if that would block.
  @inline(__always)
  private func reading<Value: Sendable>(_ reach: Reach, _ body: () -> Value?) -> Value? {
    guard reach == .memory else { return readability.withLock { check(&$0) ? body() : nil } }
    // Another event loop holds the lock for nanoseconds. Any other thread may be waiting for the disk.
    for _ in 0..<Self.maxLockAttempts {
      let result: Value?? = readability.withLockIfAvailable { (isReadable) -> Value? in
        isReadable == true ? body() : nil
      }
      if let result { return result }
    }
    return nil
  }

  /// Whether the file is readable. Reads it before the first use of its mapping, where a read error kills the process.
  private func check(_ isReadable: inout Bool?) -> Bool {
    if let isReadable { return isReadable }
    do throws(CommitLogError) {
      if let open = file.withLock({ $0 }) {
        try open.checkReadable()
      } else {
        try reopen().checkReadable()
      }
      isReadable = true
      return true
    } catch {
      // A lack of file descriptors says nothing about the file. Check it again next time.
      if !error.isRetryable { isReadable = false }
      return false
    }
  }

  /// Nil if a page fault would wait for the disk.
  private func load(_ ordinal: Int, _ reach: Reach) -> IndexEntry? {
    guard reach == .memory else { return load(ordinal) }
    let first: Int = ordinal * Self.entryBytes
    let last: Int = first + Self.entryBytes - 1
    // By positions in the file: a simulated run must not depend on addresses.
    let isInOnePage: Bool = first / 4096 == last / 4096
    return mapping.isResident(mapping.base + first)
      && (isInOnePage || mapping.isResident(mapping.base + last))
      ? load(ordinal) : nil
  }

  private func load(_ ordinal: Int) -> IndexEntry {
    let place = UnsafeRawPointer(mapping.base) + ordinal * SegmentIndex.entryBytes
    return IndexEntry(relativeOffset: place.little32(0), position: place.little64(4))
  }

  func append(_ entry: IndexEntry) {
    let count = published.load(ordering: .relaxed)
    precondition(count < capacity, "an index of \(capacity) entries is full")
    precondition(
      (count + 1) * SegmentIndex.entryBytes <= reservedBytes.load(ordering: .relaxed),
      "the index has no space reserved for entry \(count)")
    let place = mapping.base + count * SegmentIndex.entryBytes
    place.store32(entry.relativeOffset, 0)
    place.store64(entry.position, 4)
    published.store(count + 1, ordering: .releasing)
  }

  /// Overwrites a damaged entry. Readers are not affected: they verify the frame that an entry points to.
  func correct(_ ordinal: Int, _ entry: IndexEntry) {
    readability.withLock { isReadable in
      guard ordinal < count, check(&isReadable) else { return }
      let place = mapping.base + ordinal * SegmentIndex.entryBytes
      place.store32(entry.relativeOffset, 0)
      place.store64(entry.position, 4)
    }
  }

  /// Waits for readers that have seen the old `count`, because `append` will overwrite these entries.
  func removeEntries(from count: Int) {
    readability.withLock { _ in published.store(min(count, self.count), ordering: .releasing) }
  }

  /// Number of the last entry whose relative offset is at most `relativeOffset`; nil as for the subscript.
  func ordinal(ofOffset relativeOffset: UInt64, reach: Reach = .disk) -> Int? {
    reading(reach) { () -> Int? in
      var low = 0
      var high = count
      while low < high {
        let middle = (low + high) / 2
        guard let entry = load(middle, reach) else { return nil }
        if UInt64(entry.relativeOffset) <= relativeOffset {
          low = middle + 1
        } else {
          high = middle
        }
      }
      return low == 0 ? nil : low - 1
    }
  }

  /// Total size of the frames that take up offsets; 0 if the file is unreadable. `end` stands for the frame after the last.
  func bytesWithOffsets(before end: IndexEntry) -> UInt64 {
    readability.withLock { isReadable in
      guard check(&isReadable) else { return 0 }
      var (bytes, next) = (UInt64(0), end)
      for ordinal in (0..<count).reversed() {
        let entry = load(ordinal)
        guard entry.position < next.position else { continue }
        if entry.relativeOffset < next.relativeOffset { bytes += next.position - entry.position }
        next = entry
      }
      return bytes
    }
  }

  /// Truncates the file after its last entry, and syncs it.
  func seal() throws(CommitLogError) {
    let file = try openFile()
    let bytes = count * SegmentIndex.entryBytes
    try readability.withLock { (_) throws(CommitLogError) in try file.truncate(to: UInt64(bytes)) }
    reservedBytes.store(bytes, ordering: .relaxed)
    try file.sync()
  }
}
