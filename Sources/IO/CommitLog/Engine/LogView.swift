import Synchronization

/// The end of a log, after the last entry that is durable on this disk.
package struct LogTail: Sendable, Equatable {
  package var nextOffset: UInt64 = 0
  /// Raft index of the next entry. The first entry has the index 1.
  package var nextIndex: UInt64 = 1
  /// Term of the last entry; 0 if there is none.
  package var lastTerm: UInt64 = 0
  /// Append time of the last entry, ns since 1970.
  package var lastLogTime: UInt64 = 0
  /// Highest record timestamp in the log so far, ns since 1970.
  package var maxTimestamp: UInt64 = 0
  /// Entries up to this index are never replaced: they are committed, or lead up to the only voter's change of
  /// members (rule 31).
  package var commitMark: UInt64 = 0

  package init() {}

  /// Moves the end to after the entry with this header.
  mutating func advance(past header: FrameHeader) {
    nextOffset = header.nextOffset
    nextIndex = header.index + 1
    lastTerm = header.term
    lastLogTime = header.logTime
    maxTimestamp = header.maxTimestamp
  }
}

/// A reader's view of the log: its segments and limits at one moment. Appends and retention do not affect it. After a
/// truncation of the log's end it is invalid, and the reader needs a new one (`epoch`).
struct LogView<File: DiskFile>: Sendable {
  /// The log's segments in order, never empty. The last one is the active segment, which receives the writes.
  var segments: [Segment<File>]
  /// What is kept of earlier entries: nothing, or packs and gaps from the entry 1 to at least the one before the segments.
  var packs: [Pack<File>] = [] {
    didSet {
      if packs.first?.isRemote != true { evicted = nil }
      placesOfDefault = packs.indices.filter { packs[$0].header.defaultCount > 0 }
      let rest: ArraySlice<Pack<File>> = packs[
        (packs.lastIndex { $0.header.isSorted } ?? packs.count)...]
      lastSorted = rest.prefix { $0.header.isSorted || $0.isGap }.last?.header.lastIndex ?? 0
    }
  }
  /// Invariant: the packs of exactly these entries are remote.
  var evicted: EvictedEntries? {
    get { evictedBox?.entries }
    set { evictedBox = newValue.map { EvictedEntries.Box($0) } }
  }
  var evictedBox: EvictedEntries.Box?
  var lastEvicted: UInt64 { evictedBox?.entries.last ?? 0 }
  /// The end of the last sorted pack, or of the gaps after it.
  var lastSorted: UInt64 = 0
  /// Where in `packs` those with records of the default log are.
  var placesOfDefault: [Int] = []
  /// The lowest readable offset.
  var startOffset: UInt64
  var tail: LogTail
  /// Number that rises with each truncation of the log's end. Positions cached under a lower number are invalid.
  var epoch: UInt64 = 0
  var isClosed = false

  var offsets: Range<UInt64> { startOffset..<max(startOffset, tail.nextOffset) }
  var firstIndex: UInt64 { segments[0].firstIndex }

  /// The log's end as it was before the entry `index` was appended. `index` must be in the log, or be its next index.
  func tail(before index: UInt64) throws(CommitLogError) -> LogTail {
    if index == tail.nextIndex { return tail }
    var end = LogTail()
    guard index > firstIndex else {
      end.nextIndex = firstIndex
      end.nextOffset = segments[0].baseOffset
      end.lastTerm = segments[0].header.termBefore
      return end
    }
    end.advance(past: try header(at: index - 1))
    return end
  }

  /// Position in `segments` of the one that contains `offset`; for an offset outside the log, of the nearest one.
  func segment(ofOffset offset: UInt64) -> Int {
    last { $0.baseOffset <= offset }
  }

  func segment(ofIndex index: UInt64) -> Int {
    last { $0.firstIndex <= index }
  }

  /// Position in `segments` of the last one that matches `fits`; 0 if none does. Matching ones must come first.
  @inline(__always)
  private func last(fits: (Segment<File>) -> Bool) -> Int {
    var low = 0
    var high = segments.count
    while low < high {
      let middle = (low + high) / 2
      if fits(segments[middle]) { low = middle + 1 } else { high = middle }
    }
    return max(0, low - 1)
  }
}

/// Passes the current view from the writer to readers on any thread.
final class LogViewBox<File: DiskFile>: Sendable {
  private let view: Mutex<LogView<File>>

  init(_ view: LogView<File>) { self.view = Mutex(view) }

  var current: LogView<File> { view.withLock { $0 } }
  /// The old view may close files, so it ends outside the lock.
  func publish(_ new: LogView<File>) { _ = view.withLock { exchange(&$0, with: new) } }
}
