/// A reader's position in the log. It is an offset, so it stays valid when segments are added or removed.
package struct LogCursor: Sendable, Equatable {
  /// Offset of the next record to read.
  package private(set) var nextOffset: UInt64

  /// Cached file position of the next record; invalid if the log's end was truncated since.
  struct Place: Sendable, Equatable {
    var epoch: UInt64
    var segment: UInt64
    var frame: UInt64
    /// Position of the next record in the frame's body, in bytes.
    var byte: Int
  }

  var place: Place?
  /// In a named log: parts that lead to the next records, the nearest one last.
  var upcoming: [PartLink] = []
  /// In packs: no earlier entry has the next record; 0 if unknown.
  var entry: UInt64 = 0

  /// Where the last read has ended within a part.
  struct PlaceInPart: Sendable, Equatable {
    /// Tell the part from others, and from what a later pack has left of it.
    var endOffset: UInt64 = 0
    var size: Int = 0
    /// The offset after the last record, and its position among the records.
    var offset: UInt64 = 0
    var byte: Int = 0
  }

  var inPart: PlaceInPart = PlaceInPart()

  package init(nextOffset: UInt64) {
    self.nextOffset = nextOffset
  }

  /// Goes to any offset of a named log. On the way forward, it keeps what it knows about the log's parts.
  package mutating func seek(to offset: UInt64) {
    if offset < nextOffset { self = LogCursor(nextOffset: offset) } else { move(to: offset, nil) }
  }

  mutating func move(to offset: UInt64, _ place: Place?) {
    nextOffset = offset
    self.place = place
  }
}

package enum ReadOutcome: Sendable, Equatable {
  /// Records were passed to the `body` of the `read` call.
  case run
  /// The cursor is at the log's end, or at the `limit` of the `read` call. It may have passed removed offsets.
  case atEnd
  /// The data is not in the page cache, or takes long to decode. Call `prepare` on a thread that may block, and retry with its result.
  case wouldBlock
}

/// Which batches a reader takes as they were sent. It gets the records of the others.
package struct BatchFilter: Sendable {
  /// The log's start. A batch that begins before it has deleted records.
  let start: UInt64
  let maxCodec: UInt8

  package init(start: UInt64, maxCodec: UInt8) { (self.start, self.maxCodec) = (start, maxCodec) }
}
