import Synchronization

/// A segment of the log: a store file with the frames of consecutive entries, and an index file. Readers refer to the
/// segment, so its files stay open for them after it was removed from the log.
final class Segment<File: DiskFile>: Sendable {
  let header: SegmentHeader
  let store: File
  /// The file name without its extension.
  let name: String
  private let currentIndex: Mutex<SegmentIndex<File>>
  /// End of the last durable frame in the store, in bytes.
  private let durableEnd: Atomic<UInt64>
  /// End of the disk space reserved for the store, in bytes.
  private let reservedEnd: Atomic<UInt64>
  /// The last result of `defaultBytes`, and the segment's end then.
  private let counted = Mutex<(bytes: UInt64, end: UInt64)>((0, 0))
  /// In a closed segment, how much of that belongs to named logs; nil until `LogEngine.ownDefaultBytes` has read it.
  let sharedBytes = Mutex<UInt64?>(nil)

  init(
    header: SegmentHeader, store: File, index: SegmentIndex<File>, name: String, end: UInt64,
    reservedEnd: UInt64
  ) {
    self.header = header
    self.store = store
    self.name = name
    currentIndex = Mutex(index)
    durableEnd = Atomic(end)
    self.reservedEnd = Atomic(reservedEnd)
  }

  var baseOffset: UInt64 { header.baseOffset }
  var firstIndex: UInt64 { header.firstIndex }
  /// Index of the entry after the segment's last one.
  var nextIndex: UInt64 { header.firstIndex + UInt64(index.count) }
  var index: SegmentIndex<File> { currentIndex.withLock { $0 } }
  var end: UInt64 { durableEnd.load(ordering: .acquiring) }
  var reserved: UInt64 { reservedEnd.load(ordering: .relaxed) }
  var isEmpty: Bool { index.count == 0 }

  static func storeName(_ name: String) -> String { name + ".store" }
  static func indexName(_ name: String) -> String { name + ".index" }

  /// The file name of a segment. `sharesBase`: an earlier segment, without records, has the same base offset, so the
  /// name also needs the first index.
  static func name(baseOffset: UInt64, firstIndex: UInt64, sharesBase: Bool) -> String {
    sharesBase ? "\(padded(baseOffset)).\(padded(firstIndex))" : padded(baseOffset)
  }

  /// Parses a file name without its extension; nil if it is not the name of a segment.
  static func numbers(of name: String) -> (baseOffset: UInt64, firstIndex: UInt64?)? {
    let parts = name.utf8.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false).map(
      Substring.init)
    guard parts.count <= 2, let base = UInt64(parts[0]), base < CountLimit.end else { return nil }
    guard parts.count == 2 else { return (base, nil) }
    guard let index = UInt64(parts[1]), index < CountLimit.end else { return nil }
    return (base, index)
  }

  /// Whether the segment with the file name `name` comes before the one with the file name `other`.
  static func precedes(_ name: String, _ other: String) -> Bool {
    guard let numbers = numbers(of: name), let others = Self.numbers(of: other) else {
      return name < other
    }
    return (numbers.baseOffset, numbers.firstIndex ?? 0)
      < (others.baseOffset, others.firstIndex ?? 0)
  }

  private static func padded(_ number: UInt64) -> String {
    let digits = String(number)
    return String(repeating: "0", count: 20 - digits.count) + digits
  }

  /// Size of the frames with records of the default log, according to the index. `nextOffset`: that log's end, or the base
  /// offset of the next segment. A frame that an atomic append shares with named logs counts whole.
  func defaultBytes(before nextOffset: UInt64) -> UInt64 {
    guard nextOffset > baseOffset else { return 0 }
    let end = end
    return counted.withLock { counted in
      guard counted.end != end else { return counted.bytes }
      let last = IndexEntry(
        relativeOffset: UInt32(clamping: nextOffset - baseOffset), position: end)
      counted = (min(end, index.bytesWithOffsets(before: last)), end)
      return counted.bytes
    }
  }

  func publish(end: UInt64) { durableEnd.store(end, ordering: .releasing) }
  func publish(reserved: UInt64) { reservedEnd.store(reserved, ordering: .relaxed) }
  func replaceIndex(_ index: SegmentIndex<File>) {
    _ = currentIndex.withLock { exchange(&$0, with: index) }
  }

  /// Truncates both files after the last frame, and syncs them.
  func seal() throws(CommitLogError) {
    try index.seal()
    let end = end
    if try store.size() != end { try store.truncate(to: end) }
    publish(reserved: end)
    try store.sync()
  }

  /// Reads and verifies the frame header at `position`. If the header is damaged, the error mentions `offset`.
  func frameHeader(
    at position: UInt64, offset: UInt64? = nil
  ) throws(CommitLogError) -> FrameHeader {
    try withUnsafeTemporaryAllocation(byteCount: FrameHeader.size, alignment: 8) {
      (buffer) -> Result<FrameHeader, CommitLogError> in
      do throws(CommitLogError) {
        try store.readExactly(into: buffer, at: position)
        guard let base = buffer.baseAddress else { throw .closed }
        do throws(FrameHeader.Flaw) {
          return .success(try FrameHeader(checking: base))
        } catch {
          throw .corrupt(
            file: store.path, position: position, offset: offset ?? baseOffset, what: error.text)
        }
      } catch {
        return .failure(error)
      }
    }.get()
  }
}

/// The position of a frame in the store, and its header.
struct FramePlace: Sendable, Equatable {
  var position: UInt64
  var header: FrameHeader

  var end: UInt64 { position + UInt64(header.frameBytes) }
}

extension Segment {
  /// The frame of the entry `firstIndex + ordinal`. Searches the store if the index file is wrong.
  func frame(at ordinal: Int) throws(CommitLogError) -> FramePlace {
    let index = index
    if let entry = index[ordinal] {
      let place = try? place(at: entry.position)
      if let place, place.header.index == firstIndex + UInt64(ordinal) { return place }
    }
    return try walk { $0.index == self.firstIndex + UInt64(ordinal) }
  }

  /// The frame after `place`, which must not be the last one.
  func frame(after place: FramePlace) throws(CommitLogError) -> FramePlace {
    let next = try? self.place(at: place.end)
    if let next, next.header.index == place.header.index + 1 { return next }
    return try frame(at: Int(place.header.index + 1 - firstIndex))
  }

  /// The data frame that contains the record `offset`.
  func frame(holding offset: UInt64) throws(CommitLogError) -> FramePlace {
    let index = index
    if let ordinal = index.ordinal(ofOffset: offset - baseOffset), let entry = index[ordinal] {
      let place = try? place(at: entry.position)
      if let place, place.header.offsets.contains(offset) { return place }
    }
    return try walk { $0.offsets.contains(offset) }
  }

  /// Like `frame(at:)`; nil if reading would block.
  func frame(at ordinal: Int, reach: Reach) throws(CommitLogError) -> FramePlace? {
    guard reach == .memory else { return try frame(at: ordinal) }
    return cachedFrame(ordinal).flatMap {
      $0.header.index == firstIndex + UInt64(ordinal) ? $0 : nil
    }
  }

  /// Like `frame(holding:)`; nil if reading would block.
  func frame(holding offset: UInt64, reach: Reach) throws(CommitLogError) -> FramePlace? {
    guard reach == .memory else { return try frame(holding: offset) }
    return index.ordinal(ofOffset: offset - baseOffset, reach: .memory).flatMap(cachedFrame)
      .flatMap { $0.header.offsets.contains(offset) ? $0 : nil }
  }

  /// The frame to which the index leads, if that takes only the page cache. Damage is left to a thread that may search.
  private func cachedFrame(_ ordinal: Int) -> FramePlace? {
    guard let position = index[ordinal, reach: .memory]?.position, position < end else {
      return nil
    }
    return withUnsafeTemporaryAllocation(byteCount: FrameHeader.size, alignment: 8) {
      (buffer) -> FramePlace? in
      guard (try? store.read(into: buffer, at: position, reach: .memory)) == buffer.count,
        let base = buffer.baseAddress, let header = try? FrameHeader(checking: base),
        position + UInt64(header.frameBytes) <= end
      else { return nil }
      return FramePlace(position: position, header: header)
    }
  }

  private func place(
    at position: UInt64, offset: UInt64? = nil
  ) throws(CommitLogError) -> FramePlace {
    guard position >= UInt64(SegmentHeader.size), position < end else {
      throw .corrupt(
        file: store.path, position: position, offset: offset ?? baseOffset,
        what: "no frame starts here")
    }
    let header = try frameHeader(at: position, offset: offset)
    let place = FramePlace(position: position, header: header)
    guard place.end <= end else {
      throw .corrupt(
        file: store.path, position: position, offset: offset ?? baseOffset,
        what: "the frame is truncated")
    }
    return place
  }

  /// The first frame that matches `fits`. Slow, because it reads one frame header after the other: for use when the
  /// index file does not lead to the frame.
  private func walk(until fits: (FrameHeader) -> Bool) throws(CommitLogError) -> FramePlace {
    var position = UInt64(SegmentHeader.size)
    var offset = baseOffset
    let end = end
    while position < end {
      let place = try place(at: position, offset: offset)
      if fits(place.header) { return place }
      position = place.end
      offset = place.header.nextOffset
    }
    throw .corrupt(
      file: store.path, position: position, offset: offset, what: "an entry is missing")
  }
}
