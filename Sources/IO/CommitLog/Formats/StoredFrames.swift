/// Why bytes are not valid frames.
package struct FrameFault: Error, Equatable {
  package let what: String
}

/// Consecutive frames exactly as they are stored, ready to be sent to another server.
package struct StoredFrames: Sendable {
  package private(set) var bytes: ArraySlice<UInt8> = []
  package private(set) var headers: [FrameHeader] = []
  /// Where the frames after the first begin, counted from the start of `bytes`. So a single frame needs no array.
  private var starts: [Int] = []

  package init() {}

  /// Parses frames from another server. Verifies headers and bodies, and that there are no gaps.
  package init(checking bytes: ArraySlice<UInt8>) throws(FrameFault) {
    var position = 0
    while position < bytes.count {
      let header = try StoredFrames.check(bytes, at: position)
      try note(header, at: position)
      position += header.frameBytes
    }
    self.bytes = bytes
  }

  package var isEmpty: Bool { headers.isEmpty }

  mutating func append(_ frame: [UInt8]) throws(FrameFault) {
    let header = try StoredFrames.check(frame[...], at: 0)
    guard header.frameBytes == frame.count else {
      throw FrameFault(
        what: "the frame has \(frame.count) bytes, but its header says \(header.frameBytes)")
    }
    try note(header, at: bytes.count)
    bytes += frame
  }

  private mutating func note(_ header: FrameHeader, at position: Int) throws(FrameFault) {
    if let last = headers.last {
      guard header.index == last.index + 1, header.baseOffset == last.nextOffset,
        header.term >= last.term
      else { throw FrameFault(what: "entry \(header.index) does not follow \(last.index)") }
    }
    headers.append(header)
    if position > 0 { starts.append(position) }
  }

  private func position(of place: Int) -> Int { place == 0 ? 0 : starts[place - 1] }

  private static func check(_ bytes: ArraySlice<UInt8>, at position: Int) throws(FrameFault)
    -> FrameHeader
  {
    // `withUnsafeBytes` would rethrow an untyped error, so the typed error is returned as a `Result`.
    let result = bytes.withUnsafeBytes { (all) -> Result<FrameHeader, FrameFault> in
      let rest = UnsafeRawBufferPointer(rebasing: all[position...])
      guard rest.count >= FrameHeader.size, let base = rest.baseAddress else {
        return .failure(FrameFault(what: "the frame header is truncated"))
      }
      let header: FrameHeader
      do throws(FrameHeader.Flaw) {
        header = try FrameHeader(checking: base)
      } catch {
        return .failure(FrameFault(what: error.text))
      }
      return header.flaw(ofFrame: rest).map { .failure(FrameFault(what: $0)) } ?? .success(header)
    }
    return try result.get()
  }

  /// The body of the frame number `place`, without its header.
  package func body(_ place: Int) -> [UInt8] {
    let start = bytes.startIndex + position(of: place) + FrameHeader.size
    return Array(bytes[start..<start + Int(headers[place].bodyLength)])
  }

  /// The part of that body that is no records.
  package func control(_ place: Int) -> [UInt8] {
    let start =
      bytes.startIndex + position(of: place) + FrameHeader.size
      + headers[place].controlRange.lowerBound
    return Array(bytes[start..<start + headers[place].controlBytes])
  }

  /// The parts of the frame number `place`; nil if they are malformed.
  package func parts(_ place: Int) -> [PartHeader]? {
    let (start, header) = (position(of: place), headers[place])
    return bytes.withUnsafeBytes {
      header.parts(
        in: UnsafeRawBufferPointer(
          rebasing: $0[start + FrameHeader.size..<start + header.frameBytes]))
    }
  }

  /// A batch with the frames from the entry `first` on, ready to be written. Uses the empty batch `spare`, if there is one.
  package func batch(from first: UInt64, into spare: FrameBatch? = nil) -> FrameBatch {
    let batch = spare ?? FrameBatch(capacity: min(bytes.count, 64 << 10))
    for (place, header) in headers.enumerated() where header.index >= first {
      let from: Int = bytes.startIndex + position(of: place)
      batch.appendStored(header, sharing: bytes[from..<from + header.frameBytes])
    }
    return batch
  }
}

extension FrameBatch {
  /// Copies the finished frames from the entry `first` to `last`. Call this before the batch is written, because
  /// writing changes flags in the frames.
  package func copy(from first: UInt64, through last: UInt64) -> ArraySlice<UInt8> {
    precondition(sharedBytes == 0, "the batch was received, not built")
    guard let start = finished.first(where: { $0.index >= first }),
      let end = finished.last(where: { $0.index <= last }), start.index <= end.index
    else { return [] }
    let count = end.start + end.length - start.start
    return [UInt8](UnsafeRawBufferPointer(start: memory + start.start, count: count))[...]
  }

  /// Index of the last entry such that the frames from `first` to that entry fit in `maxBytes`; at least `first`.
  package func lastIndex(from first: UInt64, maxBytes: Int) -> UInt64 {
    var last = first
    var bytes = 0
    for frame in finished where frame.index >= first {
      bytes += frame.length
      guard frame.index == first || bytes <= maxBytes else { break }
      last = frame.index
    }
    return last
  }
}
