import CommitLog

/// The sorted rows of consecutive records: pages, and then an `IndexSummary`. It never changes. Any thread.
final class IndexFile<D: Disk>: Sendable {
  /// A file that cannot be read, and why.
  struct Failure: Error {
    let file: IndexFile
    let error: CommitLogError
  }

  let name: IndexFileName
  let summary: IndexSummary
  private let folder: IndexFolder<D>

  init(_ name: IndexFileName, _ summary: IndexSummary, in folder: IndexFolder<D>) {
    (self.name, self.summary, self.folder) = (name, summary, folder)
  }

  var offsets: Range<UInt64> { summary.offsets }
  var pageCount: Int { summary.firstKeys.count }

  /// Adds the rows with this hash that the collector wants. Returns false if reading would block.
  func collect(_ hash: UInt64, into collector: inout RowCollector, reach: Reach) throws(Failure)
    -> Bool
  {
    var pages: Range<Int> = self.pages(of: hash, in: collector.offsets)
    while let page = collector.isBackward ? pages.popLast() : pages.popFirst() {
      guard try read(page..<page + 1, only: hash, reach: reach, { collector.add($0) }) else {
        return false
      }
      collector.narrow()
      if !pages.isEmpty { pages = pages.clamped(to: self.pages(of: hash, in: collector.offsets)) }
    }
    return true
  }

  /// Passes the rows of these pages to `body`. Returns false if reading would block.
  func read(_ pages: Range<Int>, only hash: UInt64? = nil, reach: Reach, _ body: (IndexRow) -> Void)
    throws(Failure) -> Bool
  {
    let bytes: UnsafeMutableRawBufferPointer = .allocate(
      byteCount: pages.count * IndexPage.size, alignment: 16)
    defer { bytes.deallocate() }
    do throws(CommitLogError) {
      let start: UInt64 = UInt64(pages.lowerBound * IndexPage.size)
      let count: Int? = try folder.handle(of: name, reach: reach)?.read(
        into: bytes, at: start, reach: reach)
      if count != bytes.count, reach == .memory { return false }
      for page in pages {
        let first: Int = (page - pages.lowerBound) * IndexPage.size
        let content = UnsafeRawBufferPointer(rebasing: bytes[first..<first + IndexPage.size])
        guard count == bytes.count, decode(content, page: page, only: hash, body) else {
          throw .corrupt(
            file: folder.path(of: name), position: start + UInt64(first),
            offset: offsets.lowerBound, what: "a page of an index file is damaged")
        }
      }
      return true
    } catch {
      throw Failure(file: self, error: error)
    }
  }

  /// Returns false if the page is damaged. If all rows are wanted, they must also be in the order that the summary promises,
  /// because a merge relies on it.
  private func decode(
    _ bytes: UnsafeRawBufferPointer, page: Int, only hash: UInt64?, _ body: (IndexRow) -> Void
  ) -> Bool {
    let seed: UInt32 = name.seed(ofPage: page)
    guard hash == nil else { return IndexPage.decode(bytes, seed: seed, only: hash, body) }
    var (last, isSorted): (RowKey?, Bool) = (nil, true)
    let isWhole: Bool = IndexPage.decode(bytes, seed: seed, only: nil) { row in
      let isNext: Bool = last.map { $0 < row.key } ?? (row.key == summary.firstKeys[page])
      (last, isSorted) = (row.key, isSorted && isNext && offsets.contains(row.offset))
      body(row)
    }
    guard isWhole, isSorted, let last else { return false }
    return page + 1 == pageCount || last < summary.firstKeys[page + 1]
  }

  /// The pages that may have rows with this hash and one of these offsets.
  private func pages(of hash: UInt64, in wanted: Range<UInt64>) -> Range<Int> {
    guard wanted.overlaps(offsets) else { return 0..<0 }
    let first: Int = pagesBeginning(upTo: RowKey(hash: hash, offset: wanted.lowerBound))
    let last: RowKey = RowKey(hash: hash, offset: wanted.upperBound - 1)
    let hasMore: Bool = first < pageCount && summary.firstKeys[first] <= last
    return max(0, first - 1)..<(hasMore ? pagesBeginning(upTo: last) : first)
  }

  private func pagesBeginning(upTo key: RowKey) -> Int {
    var (low, high): (Int, Int) = (0, pageCount)
    while low < high {
      let middle: Int = (low + high) / 2
      if summary.firstKeys[middle] <= key { low = middle + 1 } else { high = middle }
    }
    return low
  }
}

/// Names an index file: `<id of the log>-<number>.terms`. Later files have higher numbers.
struct IndexFileName: Sendable, Hashable {
  static let suffix: String = ".terms"
  /// Follows the name while the file is being written.
  static let draftSuffix: String = ".new"

  let log: UInt64
  let number: UInt64

  var text: String { "\(log)-\(number)\(Self.suffix)" }

  func seed(ofPage page: Int) -> UInt32 {
    UInt32(truncatingIfNeeded: number &* 0x9E37_79B1 &+ UInt64(page))
  }
}

extension IndexFileName {
  init?(_ text: String) {
    let numbers: [UInt64] = text.dropLast(Self.suffix.count).split(separator: "-").compactMap {
      UInt64($0)
    }
    guard numbers.count == 2, numbers[1] < 1 << 62 else { return nil }
    self.init(log: numbers[0], number: numbers[1])
    guard self.text == text else { return nil }
  }
}
