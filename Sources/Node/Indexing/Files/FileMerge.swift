import CommitLog

/// Writes the rows of consecutive index files to one new file, in steps. It leaves out those of records that are gone.
final class FileMerge<D: Disk> {
  /// Reads one of the files from its first row to its last.
  private final class Input {
    private static var pagesPerRead: Int { 16 }

    let file: IndexFile<D>
    private var rows: [IndexRow] = []
    private var place: Int = 0
    private var nextPage: Int = 0

    init(_ file: IndexFile<D>) { self.file = file }

    /// The next row; nil after the last.
    func peek() throws(IndexFile<D>.Failure) -> IndexRow? {
      if place < rows.count { return rows[place] }
      guard nextPage < file.pageCount else { return nil }
      let pages: Range<Int> = nextPage..<min(file.pageCount, nextPage + Self.pagesPerRead)
      rows.removeAll(keepingCapacity: true)
      _ = try file.read(pages, reach: .disk) { rows.append($0) }
      (place, nextPage) = (0, pages.upperBound)
      return rows.first
    }

    func skip() { place += 1 }
  }

  enum Failure: Error {
    case input(IndexFile<D>.Failure)
    case output(CommitLogError)
  }

  let files: [IndexFile<D>]
  /// The log's first offset.
  private let start: UInt64
  /// Nil if all rows stay.
  private let removed: RemovalFilter?
  private let writer: IndexFileWriter<D>
  /// Those that have rows left, in the order of their offsets, and the hash of the next row of each.
  private var inputs: [Input]
  private var hashes: [UInt64]

  /// - Parameter summary: of the new file, without rows.
  init(
    _ files: [IndexFile<D>], to summary: IndexSummary, of log: AppliedLog, in folder: IndexFolder<D>
  )
    throws(CommitLogError)
  {
    (self.files, start) = (files, log.offsets.lowerBound)
    let dropsRows: Bool = summary.records < files.reduce(0) { $0 + $1.summary.records }
    removed = dropsRows ? RemovalFilter(log.parts.removed, in: summary.offsets) : nil
    inputs = files.filter { $0.pageCount > 0 && log.remaining(of: $0.offsets) > 0 }.map(Input.init)
    hashes = inputs.map { $0.file.summary.firstKeys[0].hash }
    writer = try IndexFileWriter(summary, in: folder)
  }

  /// Merges up to so many rows. Returns the new file after the last.
  func step(rows most: Int) throws(Failure) -> IndexFile<D>? {
    var left: Int = most
    while !inputs.isEmpty {
      guard left > 0 else { return nil }
      // Of equal hashes, the first input has the lowest offsets.
      var lowest: Int = 0
      for place in 1..<hashes.count where hashes[place] < hashes[lowest] { lowest = place }
      try copyGroup(of: lowest, &left)
    }
    do throws(CommitLogError) { return try writer.finish() } catch { throw .output(error) }
  }

  func abandon() { writer.abandon() }

  /// Copies the next rows of an input, as long as they have its current hash.
  private func copyGroup(of place: Int, _ left: inout Int) throws(Failure) {
    let input: Input = inputs[place]
    while true {
      let next: IndexRow?
      do throws(IndexFile<D>.Failure) { next = try input.peek() } catch { throw .input(error) }
      guard let row = next else {
        inputs.remove(at: place)
        hashes.remove(at: place)
        return
      }
      guard row.hash == hashes[place], left > 0 else { return hashes[place] = row.hash }
      input.skip()
      left -= 1
      if let removed, row.offset < start || removed.contains(row.offset) { continue }
      do throws(CommitLogError) { try writer.add(row) } catch { throw .output(error) }
    }
  }
}
