/// Rebuilds a store file's damaged header from the file's name and frames, the log's ids, and the previous segment.
struct HeaderRebuild<File: DiskFile> {
  private let file: File
  private let identity: LogIdentity
  private let baseOffset: UInt64
  /// The segment's first index according to the file name; nil if the name contains only the base offset.
  private let namedIndex: UInt64?
  /// The damaged header as read from the file, padded with zeros if the file is shorter.
  private let stored: [UInt8]

  /// - Parameter name: the file name without its extension. Returns nil if it is not the name of a segment.
  init?(_ file: File, name: String, identity: LogIdentity) throws(CommitLogError) {
    guard let numbers = Segment<File>.numbers(of: name) else { return nil }
    self.file = file
    self.identity = identity
    baseOffset = numbers.baseOffset
    namedIndex = numbers.firstIndex
    let count = Int(min(try file.size(), UInt64(SegmentHeader.size)))
    let bytes = try file.readBytes(count, at: 0)
    stored = bytes + [UInt8](repeating: 0, count: SegmentHeader.size - count)
  }

  /// Returns the rebuilt header, or nil if the available data is ambiguous or inconsistent.
  ///
  /// - Parameters:
  ///   - previous: the previous segment; nil for the log's first.
  ///   - firstIndex: the log's first index according to the meta file.
  func run(
    after previous: (file: File, header: SegmentHeader)?, firstIndex: UInt64?
  ) throws(CommitLogError) -> SegmentHeader? {
    let before = try previous.flatMap { (previous) throws(CommitLogError) in
      try end(of: previous.file, previous.header)
    }
    let first = try firstFrame()
    let start =
      namedIndex ?? first?.index ?? before?.nextIndex ?? (previous == nil ? firstIndex : nil)
    guard let start, start >= 1, start < CountLimit.end else { return nil }
    var header = SegmentHeader(
      identity: identity, baseOffset: baseOffset, firstIndex: start, termBefore: 0)
    if let before {
      guard before.nextIndex == start, before.nextOffset == baseOffset else { return nil }
      header.termBefore = before.term
    } else if let term = headerWithInferredTerm(
      of: header, first, highest: try highestTerm(header, first))
    {
      header = term
    } else {
      return nil
    }
    if let first {
      guard first.index == start, first.baseOffset == baseOffset, first.term >= header.termBefore
      else { return nil }
    }
    return header
  }

  /// The next index, next offset and last term at the end of the previous segment; nil if its last frame is unreadable.
  private func end(
    of file: File, _ header: SegmentHeader
  ) throws(CommitLogError) -> (nextIndex: UInt64, nextOffset: UInt64, term: UInt64)? {
    var scan = try FrameScan(file, header)
    // Skip earlier damage: only the last frame matters here.
    while case .flaw = try scan.run(before: .max, { (_, _, _) in }) {
      guard try scan.skipFlaw() else { return nil }
    }
    guard try scan.position == file.size() else { return nil }
    return (scan.nextIndex, scan.nextOffset, scan.last?.term ?? header.termBefore)
  }

  private func firstFrame() throws(CommitLogError) -> FrameHeader? {
    let start = UInt64(SegmentHeader.size)
    guard try file.size() >= start + UInt64(FrameHeader.size) else { return nil }
    let bytes = try file.readBytes(FrameHeader.size, at: start)
    return bytes.withUnsafeBytes { buffer in
      buffer.baseAddress.flatMap { try? FrameHeader(checking: $0) }
    }
  }

  // MARK: Term of the previous entry

  /// The term of the first valid frame; nil if there is none. The previous entry's term cannot be higher.
  private func highestTerm(
    _ header: SegmentHeader, _ first: FrameHeader?
  ) throws(CommitLogError) -> UInt64? {
    if let first { return first.term }
    var scan = try FrameScan(file, header)
    guard case .flaw = try scan.run({ (_, _, _) in }), try scan.skipFlaw() else { return nil }
    _ = try scan.run(before: scan.nextIndex + 1) { (_, _, _) in }
    return scan.last?.term
  }

  /// Highest term that `headerWithInferredTerm` tries in its search for the stored checksum.
  private static var maxTried: UInt64 { 10_000 }

  /// Returns the header with the term of the entry before this segment: 0 if there is none, else the term that matches
  /// the stored checksum, or the stored term if only the checksum can be damaged. Returns nil if the term stays
  /// unknown: with too high a term, valid entries would look invalid, and an empty log newer than it is.
  ///
  /// - Parameter highest: upper limit for the term; nil if there is none.
  private func headerWithInferredTerm(
    of header: SegmentHeader, _ first: FrameHeader?, highest: UInt64?
  ) -> SegmentHeader? {
    var header = header
    if header.firstIndex == 1 { return header }
    var reader = LittleEndianReader(stored[8...])
    let cluster = reader.id()
    let log = reader.id()
    let place: (offset: UInt64, index: UInt64) = (reader.number(), reader.number())
    let storedTerm: UInt64 = reader.number()
    let othersMatch = log == header.logInstanceID && place == (header.baseOffset, header.firstIndex)
    let highest = highest ?? Self.maxTried
    let isTerm = storedTerm >= 1 && storedTerm < CountLimit.end
    let isPossible = isTerm && storedTerm <= highest
    let others = Array(1...max(1, min(highest, Self.maxTried)))
    // Try the stored cluster id, too: the header may be older than the cluster's current id.
    for cluster in [identity.clusterID, cluster] {
      header.clusterID = cluster
      for term in (isTerm ? [storedTerm] : []) + others {
        header.termBefore = term
        if header.encoded[4..<8] == stored[4..<8] { return header }
      }
    }
    header.clusterID = identity.clusterID
    header.termBefore = storedTerm
    if othersMatch, isPossible { return header }
    header.termBefore = 1
    return first?.term == 1 ? header : nil
  }
}

extension SegmentHeader {
  /// Reads the header of the store `file`, and rebuilds it in memory if it is damaged.
  ///
  /// - Parameters:
  ///   - name: the file name without its extension.
  ///   - previous: the previous segment; nil for the log's first.
  ///   - firstIndex: the log's first index according to the meta file.
  /// - Returns: the header. `flaw` says what is wrong with the stored one; nil if it is valid.
  /// - Throws: `corrupt` if the header is damaged and cannot be rebuilt.
  static func find<File: DiskFile>(
    _ file: File, name: String, identity: LogIdentity,
    after previous: (file: File, header: SegmentHeader)?, firstIndex: UInt64?
  ) throws(CommitLogError) -> (header: SegmentHeader, flaw: String?) {
    let bytes = try file.readBytes(Int(min(try file.size(), UInt64(size))), at: 0)
    do throws(CommitLogError) {
      return (try SegmentHeader(checking: bytes, file: file.path, identity: identity), nil)
    } catch {
      guard case .corrupt(let path, let position, _, let what) = error else { throw error }
      let rebuild = try HeaderRebuild(file, name: name, identity: identity)
      if let header = try rebuild?.run(after: previous, firstIndex: firstIndex) {
        return (header, what)
      }
      throw .corrupt(
        file: path, position: position, offset: Segment<File>.numbers(of: name)?.baseOffset ?? 0,
        what: "\(what), and the header cannot be rebuilt; \(CommitLogError.remedy)")
    }
  }
}
