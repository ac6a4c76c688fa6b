/// The removed offsets of one log, as run lengths. Copies share their pages, also after one of them has changed.
package struct DeletionVector: Sendable, Equatable {
  /// Consecutive removed records.
  package struct Run: Sendable, Equatable {
    package var offsets: Range<UInt64>
    /// Their share of the bytes that were appended to the log.
    package var bytes: UInt64

    package init(_ offsets: Range<UInt64>, bytes: UInt64) {
      (self.offsets, self.bytes) = (offsets, bytes)
    }

    fileprivate var count: UInt64 { offsets.upperBound - offsets.lowerBound }

    /// Each record counts for an equal share.
    fileprivate func clamped(to range: Range<UInt64>) -> Run {
      let rest: Range<UInt64> = offsets.clamped(to: range)
      guard rest != offsets else { return self }
      return Run(
        rest,
        bytes: count.dividingFullWidth(
          bytes.multipliedFullWidth(by: rest.upperBound - rest.lowerBound)
        ).quotient)
    }
  }

  package struct Runs: Sequence, IteratorProtocol {
    fileprivate var pages: ArraySlice<Page>
    fileprivate var from: UInt64 = 0
    fileprivate var byte: Int = 0
    fileprivate var end: UInt64 = 0

    package mutating func next() -> Run? {
      while let page = pages.first {
        let found: Run? = page.encoded.withUnsafeBytes { bytes in
          var reader: VarintReader = VarintReader(bytes, at: byte)
          defer { byte = reader.position }
          while reader.hasMore {
            let first: UInt64 =
              reader.position == 0 ? page.offsets.lowerBound : end + reader.number()
            end = first + reader.number()
            if case let size = reader.number(), end > from { return Run(first..<end, bytes: size) }
          }
          return nil
        }
        if let found { return found }
        (pages, byte) = (pages.dropFirst(), 0)
      }
      return nil
    }
  }

  fileprivate struct Page: Sendable {
    static let maxRuns: Int = 128

    let offsets: Range<UInt64>
    /// As `DeletionVector.encoded`, without the first distance.
    var encoded: [UInt8] = []
    var own: (count: UInt64, bytes: UInt64) = (0, 0)
    /// The sums of the earlier pages.
    var before: (count: UInt64, bytes: UInt64) = (0, 0)

    init(_ runs: ArraySlice<Run>) {
      offsets =
        runs[runs.startIndex].offsets.lowerBound..<runs[runs.endIndex - 1].offsets.upperBound
      encoded.reserveCapacity(4 * runs.count)
      var end: UInt64?
      for run in runs {
        if let end { encoded.addVarint(run.offsets.lowerBound - end) }
        encoded.addVarint(run.count)
        encoded.addVarint(run.bytes)
        (end, own) = (run.offsets.upperBound, (own.count + run.count, own.bytes &+ run.bytes))
      }
    }
  }

  /// Invariant: the runs ascend, and no two touch.
  private final class Storage: Sendable {
    let pages: [Page]
    let total: (count: UInt64, bytes: UInt64)
    let encodedBytes: Int

    init?(_ pages: consuming [Page]) {
      guard !pages.isEmpty else { return nil }
      var (count, bytes, size, end): (UInt64, UInt64, Int, UInt64) = (0, 0, 0, 0)
      for place in pages.indices {
        pages[place].before = (count, bytes)
        (count, bytes) = (count + pages[place].own.count, bytes &+ pages[place].own.bytes)
        size +=
          RecordFormat.varintSize(pages[place].offsets.lowerBound - end)
          + pages[place].encoded.count
        end = pages[place].offsets.upperBound
      }
      (self.pages, total, encodedBytes) = (pages, (count, bytes), size)
    }
  }

  /// Nil while it is empty, so that most logs pay nothing for a copy.
  private var storage: Storage?

  package init() {}

  /// - Parameter runs: by their first offsets. They may touch or overlap.
  package init(_ runs: some Sequence<Run>) {
    var builder: Builder = Builder()
    for run in runs { builder.add(run) }
    storage = Storage(builder.finish())
  }

  /// Nil if the bytes are not those of `encoded`.
  package init?(encoded: [UInt8]) {
    var (builder, end): (Builder, UInt64) = (Builder(), 0)
    let isValid: Bool = encoded.withUnsafeBytes { bytes in
      var reader: VarintReader = VarintReader(bytes)
      while reader.hasMore {
        let first: UInt64 = end + reader.number(atMost: CountLimit.end - end)
        end = first + reader.number(atMost: CountLimit.end - first)
        builder.add(Run(first..<end, bytes: reader.number()))
      }
      return reader.isValid
    }
    guard isValid else { return nil }
    storage = Storage(builder.finish())
  }

  package static func == (left: DeletionVector, right: DeletionVector) -> Bool {
    left.storage === right.storage || left.count == right.count && left.encoded == right.encoded
  }

  package var isEmpty: Bool { storage == nil }
  /// Number of removed offsets.
  package var count: UInt64 { storage?.total.count ?? 0 }
  package var bytes: UInt64 { storage?.total.bytes ?? 0 }
  package var encodedBytes: Int { storage?.encodedBytes ?? 0 }

  /// Three varints for each run: its distance from the end of the one before, its length, and its bytes.
  package var encoded: [UInt8] {
    guard let storage else { return [] }
    var (bytes, end): ([UInt8], UInt64) = ([], 0)
    bytes.reserveCapacity(storage.encodedBytes)
    for page in storage.pages {
      bytes.addVarint(page.offsets.lowerBound - end)
      bytes += page.encoded
      end = page.offsets.upperBound
    }
    return bytes
  }

  /// The runs that end after `offset`.
  package func runs(from offset: UInt64 = 0) -> Runs {
    let pages: [Page] = storage?.pages ?? []
    return Runs(
      pages: pages[pages.indices.firstMatch { pages[$0].offsets.upperBound > offset }...],
      from: offset)
  }

  package func contains(_ offset: UInt64) -> Bool { firstKept(from: offset) != offset }

  package func overlaps(_ range: Range<UInt64>) -> Bool {
    run(from: range.lowerBound)?.overlaps(range) == true
  }

  /// The first offset from `offset` on that is not removed.
  package func firstKept(from offset: UInt64) -> UInt64 {
    guard let run = run(from: offset), run.contains(offset) else { return offset }
    return run.upperBound
  }

  /// `offset`, moved back over the removed offsets directly before it.
  package func endOfKept(before offset: UInt64) -> UInt64 {
    offset == 0 ? 0 : min(offset, run(from: offset - 1)?.lowerBound ?? offset)
  }

  package func count(in range: Range<UInt64>) -> UInt64 {
    sum(before: range.upperBound).count - sum(before: range.lowerBound).count
  }

  /// Exact unless the range begins or ends within a run.
  package func bytes(in range: Range<UInt64>) -> UInt64 {
    sum(before: range.upperBound).bytes &- sum(before: range.lowerBound).bytes
  }

  package func keptCount(in range: Range<UInt64>) -> UInt64 {
    range.upperBound - range.lowerBound - count(in: range)
  }

  /// The lowest offset from which `range` has at most `count` offsets that are not removed.
  package func start(ofLast count: UInt64, in range: Range<UInt64>) -> UInt64 {
    let highest: UInt64 = range.upperBound - min(count, range.upperBound - range.lowerBound)
    return isEmpty
      ? highest
      : (range.lowerBound..<highest).firstMatch { keptCount(in: $0..<range.upperBound) <= count }
  }

  /// Adds those offsets of `other` that are in `range`. Rewrites only the pages that they touch.
  package mutating func add(_ other: DeletionVector, in range: Range<UInt64>) {
    var new: ArraySlice<Run> = other.runs(from: range.lowerBound).map { $0.clamped(to: range) }
      .filter { $0.count > 0 }[...]
    guard !new.isEmpty else { return }
    let pages: [Page] = storage?.pages ?? []
    var builder: Builder = Builder()
    for place in pages.indices {
      let next: UInt64 = place + 1 < pages.count ? pages[place + 1].offsets.lowerBound : .max
      if new.first?.offsets.lowerBound ?? .max >= next, builder.addWhole(pages[place]) { continue }
      for run in Runs(pages: pages[place...place]) {
        while new.first?.offsets.lowerBound ?? .max < run.offsets.lowerBound {
          builder.add(new.removeFirst())
        }
        builder.add(run)
      }
      while new.first?.offsets.lowerBound ?? .max < next { builder.add(new.removeFirst()) }
    }
    for run in new { builder.add(run) }
    storage = Storage(builder.finish())
  }

  /// Forgets the offsets before `start`.
  package mutating func trim(before start: UInt64) {
    guard storage?.pages[0].offsets.lowerBound ?? .max < start else { return }
    let pages: ArraySlice<Page> = runs(from: start).pages
    var builder: Builder = Builder()
    for run in Runs(pages: pages.prefix(1), from: start) {
      builder.add(run.clamped(to: start..<UInt64.max))
    }
    storage = Storage(builder.finish() + pages.dropFirst())
  }

  private func run(from offset: UInt64) -> Range<UInt64>? {
    guard !isEmpty else { return nil }
    var later: Runs = runs(from: offset)
    return later.next()?.offsets
  }

  private func sum(before offset: UInt64) -> (count: UInt64, bytes: UInt64) {
    guard let storage else { return (0, 0) }
    let pages: ArraySlice<Page> = runs(from: offset).pages
    guard var sum = pages.first?.before else { return storage.total }
    for run in Runs(pages: pages) {
      guard run.offsets.lowerBound < offset else { break }
      let share: Run = run.clamped(to: 0..<offset)
      sum = (sum.count + share.count, sum.bytes &+ share.bytes)
    }
    return sum
  }

  /// Joins ascending runs, and divides them into pages of even sizes.
  private struct Builder {
    private var pages: [Page] = []
    private var open: [Run] = []

    mutating func add(_ run: Run) {
      guard run.count > 0 else { return }
      if let last = open.last?.offsets, run.offsets.lowerBound <= last.upperBound {
        precondition(
          run.offsets.lowerBound >= last.lowerBound, "the run \(run.offsets) follows \(last)")
        let rest: Run = run.clamped(to: last.upperBound..<UInt64.max)
        open[open.count - 1].offsets = last.lowerBound..<rest.offsets.upperBound
        return open[open.count - 1].bytes &+= rest.bytes
      }
      if open.count == 2 * Page.maxRuns { close(Page.maxRuns) }
      open.append(run)
    }

    /// Returns false if the page has to be joined with the runs before it.
    mutating func addWhole(_ page: Page) -> Bool {
      if let last = open.last {
        guard last.offsets.upperBound < page.offsets.lowerBound, open.count >= Page.maxRuns / 4
        else { return false }
        _ = finish()
      }
      pages.append(page)
      return true
    }

    mutating func finish() -> [Page] {
      if open.count > Page.maxRuns { close(open.count / 2) }
      if !open.isEmpty { close(open.count) }
      return pages
    }

    private mutating func close(_ count: Int) {
      pages.append(Page(open[..<count]))
      open.removeFirst(count)
    }
  }
}
