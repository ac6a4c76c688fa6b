/// Loads and verifies the parts to which links lead, and keeps the last few. Only for committed parts, which never change.
final class PartLoader<D: Disk> {
  /// A part in memory. Its header and links are verified.
  final class Slot {
    var link: PartLink?
    var header = PartHeader()
    var region = ReadRegion(capacity: 0)
    /// Whether the records were read and verified, too.
    var isWhole = false
    /// Whether the last reader has stopped within the records.
    var isUnfinished: Bool = false
    var lastUse = 0

    var bytes: UnsafeRawBufferPointer { region.bytes(from: region.start) }
    var content: UnsafeRawBufferPointer { .init(rebasing: bytes[header.recordsStart...]) }
    var links: [PartLink] { (0..<Int(header.linkCount)).map { self[link: $0] } }

    subscript(link number: Int) -> PartLink {
      PartHeader.link(number, of: bytes)
    }
  }

  /// A part up to this size is read at once. Of a larger one only the links are read, until its records are needed.
  static var firstReadBytes: Int { 4096 }
  /// A batch that decodes to more counts as a read that blocks. Records above this size are worth sharing.
  static var largeBytes: Int { 64 << 10 }

  private let engine: LogEngine<D>
  private let slots = (0..<8).map { _ in Slot() }
  private var uses = 0

  init(_ engine: LogEngine<D>) { self.engine = engine }

  /// Like `loadRecords`, into other memory. From a segment, sound bytes go there directly.
  func loadContent(
    _ slot: Slot, _ link: PartLink, _ view: LogView<D.File>,
    into target: UnsafeMutableRawBufferPointer, reach: Reach
  ) throws(CommitLogError) -> Bool {
    if slot.bytes.count < link.length, link.index >= view.firstIndex {
      let store: D.File = view.segments[view.segment(ofIndex: link.index)].store
      let count: Int? = try store.read(
        into: target, at: slot.region.start + UInt64(slot.header.recordsStart), reach: reach)
      if count == target.count,
        CRC32C.checksum(UnsafeRawBufferPointer(target)) == slot.header.recordsChecksum
      {
        return true
      }
    }
    guard try loadRecords(slot, link, view, reach: reach) else { return false }
    target.copyMemory(from: slot.content)
    return true
  }

  /// The next part goes to the same memory, which is in the processor's cache. Eight large parts would not fit there.
  func finish(_ slot: Slot) { if slot.header.length > Self.largeBytes { slot.lastUse = 0 } }

  /// The slot with a part's header and links; nil if the part is not on this disk. Throws if reading would block.
  func loadIfKept(
    _ link: PartLink, of log: UInt64, _ view: LogView<D.File>, reach: Reach = .disk
  ) throws(CommitLogError) -> Slot? {
    do throws(CommitLogError) {
      guard let slot = try load(link, of: log, for: 0, view, reach: reach) else {
        throw .wouldBlock
      }
      return slot
    } catch {
      guard case .offsetTruncated = error else { throw error }
      return nil
    }
  }

  /// Reads the first `size` bytes of a part before the log's first entry. Returns false if reading would block.
  private func loadPacked(
    _ link: PartLink, size: Int, for offset: UInt64, into slot: Slot, _ view: LogView<D.File>,
    reach: Reach
  ) throws(CommitLogError) -> Bool {
    let gone = CommitLogError.offsetTruncated(offset: offset, start: link.endOffset)
    guard let pack = try view.pack(ofIndex: link.index) else { throw gone }
    slot.link = nil
    guard
      let header = try pack.part(
        link, size: size, for: offset, into: slot.region, reach: reach)
    else { return false }
    (slot.link, slot.header, slot.isWhole, slot.lastUse) = (link, header, false, uses)
    return true
  }

  /// The slot with a part's header and links; nil if reading would block. Throws that `offset` is truncated if the part is
  /// not on this disk.
  func load(
    _ link: PartLink, of log: UInt64, for offset: UInt64, _ view: LogView<D.File>, reach: Reach
  ) throws(CommitLogError) -> Slot? {
    if view.isClosed { throw .closed }
    if view.packs.isEmpty, link.index < view.firstIndex {
      throw .offsetTruncated(offset: offset, start: link.endOffset)
    }
    uses += 1
    var oldest = slots[0]
    for slot in slots {
      if slot.link == link {
        slot.lastUse = uses
        return slot
      }
      if slot.lastUse < oldest.lastUse { oldest = slot }
    }
    empty(oldest, for: link)
    let size = min(Int(link.length), Self.firstReadBytes)
    guard link.index >= view.firstIndex else {
      return try loadPacked(link, size: size, for: offset, into: oldest, view, reach: reach)
        ? oldest : nil
    }
    let segment = view.segments[view.segment(ofIndex: link.index)]
    let ordinal = Int(link.index - segment.firstIndex)
    // The index file is only a cache. If it does not lead to the part, the frame's header is verified first.
    for isTrusted in [true, false] {
      let frame =
        isTrusted
        ? segment.index[ordinal, reach: reach]?.position
        : try segment.frame(at: ordinal, reach: reach)?.position
      if frame == nil, reach == .memory { return nil }
      guard let frame, frame < segment.end else { continue }
      oldest.region.forget()
      guard
        try oldest.region.load(
          segment.store, at: frame + UInt64(link.position), need: size, want: size,
          reach: reach)
      else { return nil }
      guard let header = PartHeader(checking: oldest.bytes, at: Int(link.position)),
        header.log == log, header.endOffset == link.endOffset, header.length == link.length
      else { continue }
      oldest.link = link
      oldest.header = header
      oldest.isWhole = false
      oldest.lastUse = uses
      return oldest
    }
    throw damaged(link, view, "the header of a named log's records is damaged")
  }

  /// Leaves large records that a reader will come back for to the cache.
  private func empty(_ slot: Slot, for next: PartLink) {
    let isWanted: Bool =
      slot.isUnfinished && slot.isWhole && slot.link?.length ?? 0 > Self.largeBytes
    if isWanted {
      engine.cache.add(RecordBuffer(slot.content, in: slot.region), as: .init(slot.header))
    }
    if isWanted || slot.region.memory.count > max(512 << 10, 2 * Int(next.length)) {
      slot.region = ReadRegion(capacity: 0)
    }
    (slot.link, slot.isUnfinished) = (nil, false)
  }

  /// Reads and verifies the records of the part in a slot. Returns false if reading would block.
  func loadRecords(
    _ slot: Slot, _ link: PartLink, _ view: LogView<D.File>, reach: Reach
  ) throws(CommitLogError) -> Bool {
    if slot.isWhole { return true }
    let size = Int(link.length)
    if slot.bytes.count < size {
      let store = view.segments[view.segment(ofIndex: link.index)].store
      let isLoaded =
        if link.index < view.firstIndex {
          try loadPacked(
            link, size: size, for: slot.header.baseOffset, into: slot, view, reach: reach)
        } else {
          try slot.region.load(
            store, at: slot.region.start, need: size, want: size, reach: reach)
        }
      guard isLoaded else { return false }
    }
    guard CRC32C.checksum(slot.content) == slot.header.recordsChecksum else {
      slot.link = nil
      throw damaged(link, view, "the checksum of a named log's records is wrong")
    }
    slot.isWhole = true
    return true
  }

  func damaged(_ link: PartLink, _ view: LogView<D.File>, _ what: String) -> CommitLogError {
    if link.index < view.firstIndex {
      return view.packs[view.packs.place(ofIndex: link.index)].damaged(at: 0, what)
    }
    let segment = view.segments[view.segment(ofIndex: link.index)]
    return .corrupt(
      file: segment.store.path,
      position: segment.index[Int(link.index - segment.firstIndex), reach: .ofThisThread]?.position
        ?? 0,
      offset: link.endOffset - 1, what: what)
  }
}
