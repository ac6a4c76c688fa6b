/// Access to log entries by their Raft index.
extension LogEngine {
  /// The log's terms: `before` has index and term of the entry before the log's first one, `runs` the first index of
  /// each term. Finds them by binary search, which reads one frame header per step.
  package func terms() throws(CommitLogError) -> (
    before: (index: UInt64, term: UInt64), runs: [(firstIndex: UInt64, term: UInt64)]
  ) {
    try consistently { (view) throws(CommitLogError) in
      let first = view.segments[0].header
      var runs: [(firstIndex: UInt64, term: UInt64)] = []
      var index = view.firstIndex
      while index < view.tail.nextIndex {
        let term = try view.header(at: index).term
        runs.append((index, term))
        var (low, high) = (index + 1, view.tail.nextIndex)
        while low < high {
          let middle = low + (high - low) / 2
          if try view.header(at: middle).term == term { low = middle + 1 } else { high = middle }
        }
        index = low
      }
      return ((view.firstIndex - 1, first.termBefore), runs)
    }
  }

  /// Calls `body` with the verified header of each entry from `first` to `last`, in order.
  package func headers(
    from first: UInt64, through last: UInt64,
    _ body: (FrameHeader) throws(CommitLogError) -> Void
  ) throws(CommitLogError) {
    var next = first
    // If the log's end is truncated meanwhile, `consistently` repeats this block, which continues with the entry
    // `next`.
    try consistently { (view) throws(CommitLogError) in
      while next <= last {
        let segment = view.segments[view.segment(ofIndex: next)]
        var place = try segment.frame(at: Int(next - segment.firstIndex))
        while true {
          try body(place.header)
          next += 1
          guard next <= last, place.end < segment.end else { break }
          place = try segment.frame(after: place)
        }
      }
    }
  }

  /// The verified header of the entry at `index`, which must be in the log.
  package func header(at index: UInt64) throws(CommitLogError) -> FrameHeader {
    try consistently { (view) throws(CommitLogError) in try view.header(at: index) }
  }

  /// The term of the entry at `index`, which must be in the log or directly before its first entry.
  package func term(at index: UInt64) throws(CommitLogError) -> UInt64 {
    try consistently { (view) throws(CommitLogError) in
      // Prefer the next segment's header: it contains the term of the entry before it, even if that entry is damaged.
      let next = view.segments[view.segment(ofIndex: index + 1)]
      if next.firstIndex == index + 1 { return next.header.termBefore }
      return try view.header(at: index).term
    }
  }

  /// The size of the entries after `index`; nil if some of them have left the segments.
  package func bytes(after index: UInt64) -> UInt64? {
    let view: LogView<D.File> = currentView
    guard index + 1 >= view.firstIndex else { return nil }
    let place: Int = view.segment(ofIndex: index + 1)
    let first: Segment<D.File> = view.segments[place]
    let start: UInt64 = first.index[Int(index + 1 - first.firstIndex)]?.position ?? first.end
    let all: UInt64 = view.segments[place...].reduce(0) { $0 + $1.end }
    return all - min(all, start)
  }

  /// The frames from the entry `first` to `last`, verified, with at most `maxBytes` unless the first one is larger.
  /// Empty if `first` is not in the log.
  package func frames(
    from first: UInt64, through last: UInt64, maxBytes: Int
  ) throws(CommitLogError) -> StoredFrames {
    try frames(from: first, through: last, maxBytes: maxBytes, reach: .disk) ?? StoredFrames()
  }

  /// The same up to the first frame for which reading would block; nil if that is `first`.
  package func frames(
    from first: UInt64, through last: UInt64, maxBytes: Int, reach: Reach
  ) throws(CommitLogError) -> StoredFrames? {
    try consistently { (view) throws(CommitLogError) -> StoredFrames? in
      var found = StoredFrames()
      var index = first
      while index <= last, index >= view.firstIndex, index < view.tail.nextIndex {
        let segment = view.segments[view.segment(ofIndex: index)]
        guard let place = try segment.frame(at: Int(index - segment.firstIndex), reach: reach)
        else { return found.isEmpty ? nil : found }
        let size = place.header.frameBytes
        guard found.headers.isEmpty || found.bytes.count + size <= maxBytes else { break }
        guard
          let bytes = reach == .memory
            ? segment.store.cachedBytes(size, at: place.position)
            : try segment.store.readBytes(size, at: place.position)
        else { return found.isEmpty ? nil : found }
        do throws(FrameFault) {
          try found.append(bytes)
        } catch {
          throw .corrupt(
            file: segment.store.path, position: place.position, offset: place.header.baseOffset,
            what: error.what)
        }
        index += 1
      }
      return found
    }
  }

  /// Whether the log may lack acknowledged entries at its end: a torn write was removed there, and the log was not
  /// confirmed as complete since (docs/internals/raft-rules.md, rule 32).
  package var isTailInDoubt: Bool { get throws(CommitLogError) { try tailDoubt.isOpen } }

  package var tailDoubt: TailDoubt {
    get throws(CommitLogError) {
      try withWriter { (writer) throws(CommitLogError) in writer.tailDoubt }
    }
  }

  /// Ends the doubt about the log's end: no acknowledged entry is missing there. Durable on return.
  package func confirmTail() throws(CommitLogError) {
    try withWriter { (writer) throws(CommitLogError) in try writer.confirmTail() }
  }
}

extension LogWriter {
  mutating func confirmTail() throws(CommitLogError) {
    guard tailDoubt.isOpen else { return }
    try checkWritable()
    tailDoubt.isOpen = false
    try orPoison { (writer) throws(CommitLogError) in
      try writer.meta.writeDurably(writer.currentMeta)
    }
  }
}

extension LogView {
  func header(at index: UInt64) throws(CommitLogError) -> FrameHeader {
    let segment = segments[segment(ofIndex: index)]
    return try segment.frame(at: Int(index - segment.firstIndex)).header
  }
}

extension LogEngine {
  /// The verified control bytes of the entry with this header and these parts.
  package func control(of header: FrameHeader, _ parts: [PartHeader]) throws(CommitLogError)
    -> [UInt8]
  {
    if header.recordCount == 0, Int(header.partsLength) > parts.count * (32 << 10),
      let control = try controlWithoutRecords(of: header, parts)
    {
      return control
    }
    let frames: StoredFrames = try frames(from: header.index, through: header.index, maxBytes: 0)
    return frames.isEmpty ? [] : frames.control(0)
  }

  /// Verifies the body's checksum by those of the parts' records, which are not read. Nil if it differs.
  private func controlWithoutRecords(of header: FrameHeader, _ parts: [PartHeader])
    throws(CommitLogError) -> [UInt8]?
  {
    try consistently { (view) throws(CommitLogError) -> [UInt8]? in
      let segment: Segment<D.File> = view.segments[view.segment(ofIndex: header.index)]
      let start: UInt64 = try segment.frame(at: Int(header.index - segment.firstIndex)).position
      let control: [UInt8] = try segment.store.readBytes(
        header.controlBytes, at: start + UInt64(FrameHeader.size))
      var sum: UInt32 = CRC32C.checksum(control)
      for part in parts {
        let bytes: [UInt8] = try segment.store.readBytes(
          part.recordsStart, at: start + UInt64(part.position))
        sum = CRC32C.combine(
          CRC32C.checksum(bytes, continuing: sum), part.recordsChecksum, count: part.contentBytes)
      }
      return sum == header.bodyChecksum ? control : nil
    }
  }

  /// The headers of the parts of the entry with this header. Like `headers`, does not verify records.
  package func parts(of header: FrameHeader) throws(CommitLogError) -> [PartHeader] {
    try consistently { (view) throws(CommitLogError) in
      let segment = view.segments[view.segment(ofIndex: header.index)]
      let frame = try segment.frame(at: Int(header.index - segment.firstIndex))
      let region = ReadRegion(capacity: 0)
      var parts: [PartHeader] = []
      var start = frame.position + UInt64(FrameHeader.size + frame.header.partsStart)
      while start < frame.end {
        _ = try region.load(
          segment.store, at: start, need: PartHeader.maxBytes,
          want: parts.isEmpty ? PartHeader.maxBytes : 16 << 10, limit: frame.end, reach: .disk)
        guard
          let part = PartHeader(
            checking: region.bytes(from: start), at: Int(start - frame.position))
        else {
          throw .corrupt(
            file: segment.store.path, position: frame.position, offset: header.baseOffset,
            what: "the header of a named log's records is damaged")
        }
        parts.append(part)
        start += UInt64(part.length)
      }
      return parts
    }
  }
}
