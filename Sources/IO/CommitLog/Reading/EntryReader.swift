/// Reads whole committed entries in order, for consumers of several logs. Used on one thread, which may wait for the disk.
final class EntryReader<D: Disk> {
  private let engine: LogEngine<D>
  private var region = ReadRegion(capacity: 0)
  /// Where the bytes in `region` come from. Those after the committed entries are invalid in a later epoch.
  private var source: (segment: UInt64, epoch: UInt64)?

  init(_ engine: LogEngine<D>) { self.engine = engine }

  /// Passes the verified entries from `first` to `last` to `body`, until it returns false. The body of an entry is empty
  /// unless `isWanted` is true for its header. Throws `offsetTruncated` if the entry `first` was removed.
  func read(
    from first: UInt64, through last: UInt64, if isWanted: (FrameHeader) -> Bool,
    _ body: (FrameHeader, UnsafeRawBufferPointer) throws(CommitLogError) -> Bool
  ) throws(CommitLogError) {
    let view = engine.currentView
    if view.isClosed { throw .closed }
    guard first >= view.firstIndex else {
      throw .offsetTruncated(offset: first, start: view.firstIndex)
    }
    defer { if region.memory.count > 2 << 20 { region = ReadRegion(capacity: 0) } }
    var index = first
    while index <= last {
      let segment = view.segments[view.segment(ofIndex: index)]
      if source.map({ $0 != (segment.firstIndex, view.epoch) }) ?? true { region.forget() }
      source = (segment.firstIndex, view.epoch)
      var position = try segment.frame(at: Int(index - segment.firstIndex)).position
      while index <= last, position < segment.end {
        let start = try load(FrameHeader.size, at: position, of: segment)
        guard let base = start.baseAddress, let header = try? FrameHeader(checking: base),
          header.index == index
        else { throw damaged(segment, position, "the frame header is damaged") }
        var content = UnsafeRawBufferPointer(start: nil, count: 0)
        if isWanted(header) {
          let frame = try load(header.frameBytes, at: position, of: segment)
          if let flaw = header.flaw(ofFrame: frame) { throw damaged(segment, position, flaw) }
          content = UnsafeRawBufferPointer(rebasing: frame[FrameHeader.size..<header.frameBytes])
        }
        guard try body(header, content) else { return }
        position += UInt64(header.frameBytes)
        index += 1
      }
    }
  }

  private func load(
    _ count: Int, at position: UInt64, of segment: Segment<D.File>
  ) throws(CommitLogError) -> UnsafeRawBufferPointer {
    _ = try region.load(
      segment.store, at: position, need: count, want: 256 << 10, limit: segment.end, reach: .disk)
    let bytes = region.bytes(from: position)
    guard bytes.count >= count else { throw damaged(segment, position, "the frame is truncated") }
    return bytes
  }

  private func damaged(
    _ segment: Segment<D.File>, _ position: UInt64, _ what: String
  ) -> CommitLogError {
    region.forget()
    return .corrupt(
      file: segment.store.path, position: position, offset: segment.baseOffset, what: what)
  }
}

extension LogEngine {
  /// Index of the first entry that was appended at `time` (ns since 1970) or later; nil if there is none.
  package func index(atLogTime time: UInt64, reach: Reach) throws(CommitLogError) -> UInt64? {
    try consistently { (view) throws(CommitLogError) in
      if let piece = try view.firstPiece(
        ofDefault: false, packLoader(reach), where: { $0.part.logTime >= time })
      {
        return piece.index
      }
      return try view.firstFrame(where: { $0.logTime >= time })?.header.index
    }
  }
}
