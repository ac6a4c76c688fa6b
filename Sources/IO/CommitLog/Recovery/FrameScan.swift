/// Reads a store file frame by frame and verifies each one, to find where the valid data ends and what follows it.
struct FrameScan<File: DiskFile> {
  /// Why a scan stopped.
  enum Stop: Equatable {
    /// No invalid bytes: the file ends, only zeros follow (reserved space), or all requested entries were read.
    case end
    /// Invalid bytes instead of a frame. The text says what is wrong.
    case flaw(String)
  }

  private let file: File
  private let fileEnd: UInt64
  private let region = ReadRegion(capacity: 1 << 20)
  private(set) var position = UInt64(SegmentHeader.size)
  private(set) var nextIndex: UInt64
  private(set) var nextOffset: UInt64
  private var term: UInt64
  /// Header of the last valid frame; nil if there was none.
  private(set) var last: FrameHeader?
  /// Highest commit mark in the valid frames. Entries up to this index are never replaced.
  private(set) var commitMark: UInt64 = 0

  init(_ file: File, _ header: SegmentHeader) throws(CommitLogError) {
    self.file = file
    fileEnd = try file.size()
    nextIndex = header.firstIndex
    nextOffset = header.baseOffset
    term = header.termBefore
  }

  /// Scans to the first invalid byte, and calls `found` with the header, position and body of each valid frame.
  ///
  /// - Parameter end: the scan stops before the entry with this index.
  mutating func run(
    before end: UInt64 = .max,
    _ found: (FrameHeader, UInt64, _ body: UnsafeRawBufferPointer) throws(CommitLogError) -> Void
  ) throws(CommitLogError) -> Stop {
    while nextIndex < end {
      let header: FrameHeader
      switch try frame(at: position) {
      case .failure(let flaw):
        // A frame of a later format version is valid. Throw, so that it is not removed as a torn write.
        if let format = flaw.format {
          throw .unsupportedFormat(
            file: file.path, found: Int(format), supported: Int(FrameHeader.format))
        }
        return try zerosOnly(from: position) ? .end : .flaw(flaw.what)
      case .success(let good): header = good
      }
      guard header.index == nextIndex else {
        return .flaw("found entry \(header.index) instead of entry \(nextIndex)")
      }
      guard header.baseOffset == nextOffset else {
        return .flaw("found offset \(header.baseOffset) instead of offset \(nextOffset)")
      }
      guard header.term >= term else {
        return .flaw("term \(header.term) follows the higher term \(term)")
      }
      try found(header, position, body(of: header, at: position))
      position += UInt64(header.frameBytes)
      nextIndex += 1
      nextOffset = header.nextOffset
      term = header.term
      commitMark = max(commitMark, header.commitMark)
      last = header
    }
    return .end
  }

  /// Moves from the invalid bytes at `position` to the next valid frame, skipping any entries in between. Returns false
  /// if no valid frame follows. Only for reading and repairing damaged logs: opening a log never skips entries.
  mutating func skipFlaw() throws(CommitLogError) -> Bool {
    // If the invalid frame has a valid header, skip its whole body: a client's value in it may look like a frame.
    var place = try endByHeader() ?? position + 1
    while let candidate = try nextMagic(from: place) {
      place = candidate + 1
      guard case .success(let header) = try frame(at: candidate), header.index >= nextIndex,
        header.baseOffset >= nextOffset, header.term >= term
      else { continue }
      position = candidate
      nextIndex = header.index
      nextOffset = header.baseOffset
      return true
    }
    return false
  }

  private func body(of header: FrameHeader, at place: UInt64) -> UnsafeRawBufferPointer {
    let whole = region.bytes(from: place)
    guard whole.count >= header.frameBytes else {
      return UnsafeRawBufferPointer(start: nil, count: 0)
    }
    return UnsafeRawBufferPointer(rebasing: whole[FrameHeader.size..<header.frameBytes])
  }

  private struct Flaw: Error {
    var what: String
    /// The format version, if the frame is valid but this version of distlog does not support its format; otherwise
    /// nil.
    var format: UInt8?
  }

  /// Reads the frame at `place` and verifies its header and body.
  private func frame(at place: UInt64) throws(CommitLogError) -> Result<FrameHeader, Flaw> {
    _ = try region.load(file, at: place, need: FrameHeader.size, want: 1 << 20, reach: .disk)
    let bytes = region.bytes(from: place)
    guard bytes.count >= FrameHeader.size, let base = bytes.baseAddress else {
      return .failure(Flaw(what: "the frame header is truncated"))
    }
    let header: FrameHeader
    do throws(FrameHeader.Flaw) {
      header = try FrameHeader(checking: base)
    } catch {
      guard case .format(let format) = error else { return .failure(Flaw(what: error.text)) }
      return .failure(Flaw(what: error.text, format: format))
    }
    // Compare the length with the size of the file before allocating memory for it.
    guard UInt64(header.frameBytes) <= fileEnd - place else {
      return .failure(Flaw(what: "the frame body is truncated"))
    }
    _ = try region.load(file, at: place, need: header.frameBytes, want: 1 << 20, reach: .disk)
    let flaw = header.flaw(ofFrame: region.bytes(from: place))
    return flaw.map { .failure(Flaw(what: $0)) } ?? .success(header)
  }

  private func zerosOnly(from start: UInt64) throws(CommitLogError) -> Bool {
    try lastNonZero(from: start) == nil
  }

  /// Position after the last non-zero byte from `start` on; nil if all bytes are zero.
  func lastNonZero(from start: UInt64) throws(CommitLogError) -> UInt64? {
    var place = start
    var found: UInt64?
    while place < fileEnd {
      _ = try region.load(file, at: place, need: 1, want: 1 << 20, reach: .disk)
      let bytes = region.bytes(from: place)
      guard bytes.count > 0 else { break }
      // Most of a preallocated file is zeros, so skip them a word at a time.
      var end: Int = bytes.count
      while end >= 8, bytes.loadUnaligned(fromByteOffset: end - 8, as: UInt64.self) == 0 {
        end -= 8
      }
      if let last = bytes[..<end].lastIndex(where: { $0 != 0 }) { found = place + UInt64(last) + 1 }
      place += UInt64(bytes.count)
    }
    return found
  }

  /// The position of a later frame which proves that the invalid bytes at `position` are damage, not a torn write; nil
  /// if there is none. Such a frame starts another write, or its commit mark covers the missing entry. The mark counts
  /// only in a standalone log: a follower may write an entry together with a later one that reports it as committed.
  func laterWrite(isReplicated: Bool) throws(CommitLogError) -> UInt64? {
    var place = try endByHeader() ?? position + 1
    while let candidate = try nextMagic(from: place) {
      place = candidate + 1
      guard case .success(let header) = try frame(at: candidate) else { continue }
      guard header.index > nextIndex, header.index - nextIndex <= fileEnd,
        header.baseOffset >= nextOffset
      else { continue }
      if header.startsWrite || !isReplicated && header.commitMark >= nextIndex {
        return candidate
      }
      place = candidate + UInt64(header.frameBytes)
    }
    return nil
  }

  /// The end of the frame at `position` according to its header; nil if the header is invalid. Used to skip the body of
  /// a torn frame, in which a client's value may look like a frame.
  private func endByHeader() throws(CommitLogError) -> UInt64? {
    _ = try region.load(file, at: position, need: FrameHeader.size, want: 4096, reach: .disk)
    let bytes = region.bytes(from: position)
    guard bytes.count >= FrameHeader.size, let base = bytes.baseAddress,
      let header = try? FrameHeader(checking: base)
    else { return nil }
    return position + UInt64(header.frameBytes)
  }

  private func nextMagic(from start: UInt64) throws(CommitLogError) -> UInt64? {
    var place = start
    while place + UInt64(FrameHeader.size) <= fileEnd {
      _ = try region.load(file, at: place, need: FrameHeader.size, want: 1 << 20, reach: .disk)
      let bytes = region.bytes(from: place)
      guard bytes.count >= FrameHeader.size, let base = bytes.baseAddress else { return nil }
      let first = UInt8(truncatingIfNeeded: FrameHeader.magic)
      let last = bytes.count - FrameHeader.size
      var byte = 0
      while byte <= last {
        if base.load(fromByteOffset: byte, as: UInt8.self) == first,
          base.little32(byte) == FrameHeader.magic
        {
          return place + UInt64(byte)
        }
        byte += 1
      }
      place += UInt64(last + 1)
    }
    return nil
  }
}
