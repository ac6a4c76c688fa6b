/// A buffer of consecutive log entries (frames), encoded exactly as they are written to disk. Used by one thread at a
/// time: the thread that appends to the log fills the batch, and the disk thread writes it. Indexes and offsets have no
/// gaps.
package final class FrameBatch {
  /// Position of a finished frame in the batch.
  struct Frame {
    var start: Int
    var length: Int
    var index: UInt64
    var baseOffset: UInt64
    /// Set if the body is in `shared`. Then `memory` has only the header.
    var sharedBody: UnsafeRawBufferPointer?
  }

  /// Smaller bodies are copied: that is faster than writing them as buffers of their own.
  private static let minSharedBytes: Int = 16 << 10

  /// The finished frames, followed by the open one.
  private(set) var memory: UnsafeMutableRawPointer
  private var capacity: Int
  private var used = 0
  private(set) var finished: [Frame] = []
  private var finishedBytes = 0
  /// Owns the memory of each `sharedBody`. An array's storage neither moves nor changes while it has this reference.
  private var shared: [ArraySlice<UInt8>] = []
  private(set) var sharedBytes: Int = 0
  private var header = FrameHeader()
  private var isOpen = false
  /// The header of the open part, if there is one.
  private var part = PartHeader()
  /// Header of the last finished frame; valid only if there is one.
  package private(set) var last = FrameHeader()

  package init(capacity: Int = 64 << 10) {
    self.capacity = max(capacity, 256)
    memory = .allocate(byteCount: self.capacity, alignment: 16)
    finished.reserveCapacity(64)
  }

  deinit { memory.deallocate() }

  /// Number of finished frames.
  package var frames: Int { finished.count }
  /// Total size of the finished frames in bytes.
  package var bytes: Int { finishedBytes + sharedBytes }
  package var isEmpty: Bool { finished.isEmpty }
  /// Size of the open frame's body so far, in bytes; 0 if no frame is open.
  package var openBodyBytes: Int { isOpen ? used - finishedBytes - FrameHeader.size : 0 }
  /// Raft index of the first finished frame; nil if there is none.
  package var firstIndex: UInt64? { finished.first?.index }

  /// `reset` frees a buffer that is larger than this, so that a burst does not take memory forever.
  private static let maxKeptBytes = 8 << 20

  /// Removes all frames. Keeps the buffer for reuse, unless it is larger than `maxKeptBytes`.
  package func reset() {
    if capacity > Self.maxKeptBytes {
      memory.deallocate()
      capacity = 1 << 20
      memory = .allocate(byteCount: capacity, alignment: 16)
    }
    finished.removeAll(keepingCapacity: true)
    if sharedBytes > 0 { (shared, sharedBytes) = ([], 0) }
    finishedBytes = 0
    used = 0
    isOpen = false
  }

  /// Starts a frame. `maxTimestampSoFar` is the highest record timestamp of the log before this frame.
  package func begin(
    kind: FrameKind, index: UInt64, term: UInt64, baseOffset: UInt64, logTime: UInt64,
    commitMark: UInt64, maxTimestampSoFar: UInt64, producerID: UInt64 = 0,
    producerEpoch: UInt32 = 0, baseSequence: UInt64 = 0
  ) {
    precondition(!isOpen, "a frame is open already")
    if !finished.isEmpty {
      precondition(index == last.index + 1, "entry \(index) after \(last.index)")
      precondition(baseOffset == last.nextOffset, "offset \(baseOffset), not \(last.nextOffset)")
    }
    header = FrameHeader()
    header.kind = kind
    header.index = index
    header.term = term
    header.baseOffset = baseOffset
    header.logTime = logTime
    header.commitMark = commitMark
    header.maxTimestamp = maxTimestampSoFar
    header.producerID = producerID
    header.producerEpoch = producerEpoch
    header.baseSequence = baseSequence
    isOpen = true
    reserve(FrameHeader.size)
    used += FrameHeader.size
  }

  /// Appends a record to the open frame. The record gets the next offset.
  @inline(__always)
  package func append(_ fields: RecordFields) {
    let timestamp: UInt64 = write(fields, offset: header.nextOffset)
    header.recordCount += 1
    if timestamp > header.maxTimestamp { header.maxTimestamp = timestamp }
  }

  /// Starts a part of the open frame. Records of the default log cannot follow it.
  ///
  /// - Parameters:
  ///   - tree: the earlier parts of the log.
  ///   - bytesBefore: their size.
  ///   - maxTimestampSoFar: their highest record timestamp, or at least that of the parts to which the new one links.
  package func beginPart(after tree: PartTree, bytesBefore: UInt64, maxTimestampSoFar: UInt64) {
    precondition(isOpen, "no frame is open")
    let links = tree.nextLinks
    header.kind = .parts
    part = PartHeader()
    part.log = tree.log
    part.baseOffset = tree.endOffset
    part.bytesBefore = bytesBefore
    part.logTime = header.logTime
    part.maxTimestamp = maxTimestampSoFar
    part.linkCount = UInt32(links.count)
    part.position = UInt32(used - finishedBytes)
    reserve(part.recordsStart)
    used += PartHeader.size
    for link in links {
      PartHeader.write(link, to: memory + used)
      used += PartLink.size
    }
  }

  /// Offset that the next record of the open part gets.
  package var nextOffsetInPart: UInt64 { part.endOffset }

  @inline(__always)
  package func appendToPart(_ fields: RecordFields) {
    let timestamp: UInt64 = write(fields, offset: part.endOffset)
    part.recordCount += 1
    if timestamp > part.maxTimestamp { part.maxTimestamp = timestamp }
  }

  /// Fills the open part, which must be empty. Nothing else can be added to it.
  package func fillPart(with batch: SentBatch) {
    precondition(part.recordCount == 0, "the part has \(part.recordCount) records already")
    (part.batch, part.term, part.recordCount) = (batch.format, header.term, UInt32(batch.count))
    part.maxTimestamp = max(
      part.maxTimestamp, batch.format.hasAppendTime ? header.logTime : batch.maxTimestamp)
    reserve(PartHeader.batchBytes + batch.bytes.count)
    used += PartHeader.batchBytes
    UnsafeMutableRawBufferPointer(start: memory + used, count: batch.bytes.count).copyMemory(
      from: batch.bytes)
    used += batch.bytes.count
  }

  /// Finishes the open part, which must have records, and returns its header.
  package func endPart() -> PartHeader {
    precondition(part.recordCount > 0, "a part has no records")
    let start = memory + finishedBytes + Int(part.position)
    part.length = UInt32(memory + used - start)
    part.recordsChecksum = CRC32C.checksum(
      UnsafeRawBufferPointer(
        start: start + part.recordsStart, count: Int(part.length) - part.recordsStart))
    part.write(to: start)
    header.partsLength += part.length
    return part
  }

  /// Appends an entry without records. Its index, offset and times follow from the log's end `tail`.
  package func append(
    _ kind: FrameKind, _ body: [UInt8], behind tail: LogTail, term: UInt64, clock: UInt64
  ) {
    precondition(!kind.hasRecords, "a data frame holds records only")
    begin(
      kind: kind, index: tail.nextIndex, term: term, baseOffset: tail.nextOffset,
      logTime: max(clock, tail.lastLogTime), commitMark: tail.commitMark,
      maxTimestampSoFar: tail.maxTimestamp)
    append(control: body)
    end()
  }

  /// Adds bytes that are no records to the open frame, once. Only parts can follow them.
  package func append(control bytes: [UInt8]) {
    if header.recordCount == 0 {
      precondition(openBodyBytes == 0, "the frame has a body already")
    } else {
      precondition(header.partsLength == 0, "the frame has parts already")
      precondition(header.producerID == 0, "a producer's frame cannot have late control bytes")
      header.kind = .parts
      header.flags |= FrameHeader.lateControlFlag
      (header.baseSequence, header.partsLength) = (UInt64(bytes.count), UInt32(bytes.count))
    }
    reserve(bytes.count)
    UnsafeMutableRawBufferPointer(start: memory + used, count: bytes.count).copyBytes(from: bytes)
    used += bytes.count
  }

  /// Appends a complete frame. Its checksums must have been verified.
  func appendStored(_ stored: FrameHeader, _ bytes: UnsafeRawBufferPointer) {
    appendStored(stored, bytes, sharedBody: nil)
  }

  /// The same, but a large body is not copied. `copy` cannot be used afterwards.
  func appendStored(_ stored: FrameHeader, sharing frame: ArraySlice<UInt8>) {
    frame.withUnsafeBytes { (bytes: UnsafeRawBufferPointer) -> Void in
      let body: UnsafeRawBufferPointer = .init(rebasing: bytes[FrameHeader.size...])
      guard body.count >= Self.minSharedBytes else { return appendStored(stored, bytes) }
      shared.append(frame)
      sharedBytes += body.count
      appendStored(
        stored, UnsafeRawBufferPointer(rebasing: bytes[..<FrameHeader.size]), sharedBody: body)
    }
  }

  private func appendStored(
    _ stored: FrameHeader, _ bytes: UnsafeRawBufferPointer, sharedBody: UnsafeRawBufferPointer?
  ) {
    let length: Int = bytes.count + (sharedBody?.count ?? 0)
    precondition(!isOpen, "a frame is open")
    precondition(length == stored.frameBytes, "\(length) bytes, not \(stored.frameBytes)")
    guard let base = bytes.baseAddress else { return }
    reserve(bytes.count)
    (memory + used).copyMemory(from: base, byteCount: bytes.count)
    finished.append(
      Frame(
        start: used, length: length, index: stored.index, baseOffset: stored.baseOffset,
        sharedBody: sharedBody))
    used += bytes.count
    finishedBytes = used
    last = stored
  }

  /// Adds the bytes of these finished frames to `pieces`. They are valid until the batch is changed or freed.
  func addBytes(of places: Range<Int>, to pieces: inout [UnsafeRawBufferPointer]) {
    guard !places.isEmpty else { return }
    var start: Int = finished[places.lowerBound].start
    for place in places {
      let frame: Frame = finished[place]
      guard frame.sharedBody != nil || place + 1 == places.upperBound else { continue }
      let end: Int = frame.start + frame.length - (frame.sharedBody?.count ?? 0)
      pieces.append(UnsafeRawBufferPointer(start: memory + start, count: end - start))
      if let body = frame.sharedBody { pieces.append(body) }
      start = end
    }
  }

  /// Header of the finished frame number `place`, counted from 0.
  package func header(_ place: Int) -> FrameHeader {
    FrameHeader(verified: memory + finished[place].start)
  }

  /// Passes each part of that frame with its records, unless it has a `SentBatch`.
  package func namedRecords(_ place: Int, _ visit: (PartHeader, RecordRun) -> Void) {
    let (frame, header): (Frame, FrameHeader) = (finished[place], header(place))
    let body: UnsafeRawBufferPointer =
      frame.sharedBody
      ?? .init(start: memory + frame.start + FrameHeader.size, count: Int(header.bodyLength))
    for part in header.parts(in: body) ?? [] where part.batch == nil {
      visit(part, RecordRun(part.content(in: body), part.offsets))
    }
  }

  /// Finishes the open frame and sets its checksums. Returns false if it is a data frame without records: it is
  /// dropped.
  @discardableResult
  package func end() -> Bool {
    precondition(isOpen, "no frame is open")
    isOpen = false
    guard header.kind != .data || header.recordCount > 0 else {
      used = finishedBytes
      return false
    }
    let bodyLength = used - finishedBytes - FrameHeader.size
    precondition(bodyLength <= FrameHeader.maxBodyBytes, "body too long: \(bodyLength) bytes")
    let frame = memory + finishedBytes
    header.bodyLength = UInt32(bodyLength)
    header.bodyChecksum = CRC32C.checksum(
      UnsafeRawBufferPointer(start: frame + FrameHeader.size, count: bodyLength))
    header.write(to: frame)
    finished.append(
      Frame(
        start: finishedBytes, length: used - finishedBytes, index: header.index,
        baseOffset: header.baseOffset))
    finishedBytes = used
    last = header
    return true
  }

  /// Encodes a record, and returns its timestamp.
  @inline(__always)
  private func write(_ fields: RecordFields, offset: UInt64) -> UInt64 {
    // Sizes of memory cannot overflow.
    reserve(
      fields.value.count &+ fields.key.count &+ fields.headers.count &+ RecordFormat.maxOverhead)
    let timestamp: UInt64 = fields.timestamp == 0 ? header.logTime : fields.timestamp
    let behind: UnsafeMutableRawPointer = RecordFormat.write(
      fields, offset: offset, term: header.term, timestamp: timestamp, to: memory + used)
    used = behind - memory
    return timestamp
  }

  @inline(__always)
  private func reserve(_ count: Int) {
    if used + count > capacity { grow(count) }
  }

  @inline(never)
  private func grow(_ count: Int) {
    capacity = max(capacity * 2, used + count)
    let larger = UnsafeMutableRawPointer.allocate(byteCount: capacity, alignment: 16)
    larger.copyMemory(from: memory, byteCount: used)
    memory.deallocate()
    memory = larger
  }
}
