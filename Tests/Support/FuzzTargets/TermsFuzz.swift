import ClusterProtocol
import CommitLog
import Indexing
import LogState
import Terms

/// Fuzzes the first file of an index. The input is the length of a page without its checksum and zeros, that page, and the
/// file's summary. Both get valid checksums. Such a file can hide records or fail a search, which must never return a wrong one.
enum TermsFuzz {
  private static let pageBytes: Int = 4096
  private static let folder: String = "/terms"
  private static let path: String = folder + "/1-1.terms"
  private static let records: UInt64 = 12

  static func run(_ input: FuzzInput) throws(FuzzFinding) {
    let isValid = input.rest.elementsEqual(valid)
    var input = input
    let length = min(input.number16(), pageBytes - 4)
    var page = Array(input.take(length))
    page += repeatElement(0, count: pageBytes - 4 - page.count)
    let summary = Array(input.rest)
    let file = checksum(page, seed: 0x9E37_79B1) + page + summary + checksum(summary, seed: 0)
    guard let log = try? IndexedLog(FuzzDisk([path: file]), entries: 5) else {
      throw FuzzFinding("the log cannot be written")
    }
    let right = Array(stride(from: 0, to: 5 * records, by: 3))
    for _ in 0..<2 {
      let found = (try? log.search()) ?? []
      try require(found == right.filter { isValid || found.contains($0) }, "it finds \(found)")
      log.work()
    }
  }

  private static func checksum(_ bytes: [UInt8], seed: UInt32) -> [UInt8] {
    let sum = bytes.withUnsafeBytes { CRC32C.checksum($0, continuing: seed) }
    return withUnsafeBytes(of: sum.littleEndian) { Array($0) }
  }

  /// A log whose index gets a file for each entry. Every third record has the key 0.
  private final class IndexedLog {
    private var logs: LogTable = LogTable()
    private var entry: UInt64 = 0
    private let engine: LogEngine<FuzzDisk>
    private let reader: LogReader<FuzzDisk>
    private let indexes: TermIndexes<FuzzDisk>

    init(_ disk: FuzzDisk, entries: Int) throws(CommitLogError) {
      var (limits, settings) = (IndexLimits(), LogSettings())
      (limits.tableRows, settings.index) = (Int(records), 1)
      engine = try LogEngine(
        LogFolderBytes.folder, disk: FuzzDisk(LogFolderBytes.empty), options: FuzzLog.options)
      reader = LogReader(engine, reach: .disk)
      indexes = TermIndexes(
        in: folder, on: disk, limits: limits, secret: UniqueID(high: 1, low: 2), note: { _ in },
        wake: {})
      logs.apply(logs.creation(of: "log", settings), in: 0, at: 0)
      for _ in 0..<entries { try append() }
    }

    private func append() throws(CommitLogError) {
      guard let log = logs[id: 1] else { return }
      let batch = FrameBatch()
      entry += 1
      batch.begin(
        kind: .data, index: entry, term: 1, baseOffset: 0, logTime: entry, commitMark: entry - 1,
        maxTimestampSoFar: 0)
      batch.beginPart(after: log.parts, bytesBefore: 0, maxTimestampSoFar: 0)
      for number in 0..<records {
        Record(value: [7], key: [UInt8(number % 3)]).withFields { batch.appendToPart($0) }
      }
      logs.add(batch.endPart(), in: entry)
      batch.end()
      if let error = engine.write([batch]).error { throw error }
    }

    /// Saves and merges files.
    func work() {
      let worker = IndexWorker(indexes, lastEntryAtStart: 0, margin: { _ in 0 }, onDamage: { _ in })
      indexes.noteChanges(of: nil)
      while worker.step(reader, { AppliedState(logs, history: 0, entry: entry) }) == .worked {}
    }

    /// The offsets that are found for the key 0.
    func search() throws(CommitLogError) -> [UInt64] {
      guard let log = logs[id: 1] else { return [] }
      let applied = AppliedLog(log, history: 0, entry: entry)
      var search = TermSearch(TermSet([RecordTerm(.key, [0])]), in: log.offsets)
      while try search.step(in: applied, indexes, reader, reach: .disk) != .finished {}
      return search.matches.map(\.offset)
    }
  }

  // MARK: - Seeds

  private static let valid: [UInt8] = {
    let disk = FuzzDisk()
    try? IndexedLog(disk, entries: 1).work()
    guard let file = disk.contents[path] else { return [] }
    let page = Array(file[4..<pageBytes].reversed().drop { $0 == 0 }.reversed())
    return [UInt8(page.count & 255), UInt8(page.count >> 8)] + page + file[pageBytes...].dropLast(4)
  }()

  /// A real file, and that file with one byte changed, for each byte.
  static var seeds: [[UInt8]] {
    [valid]
      + valid.indices.map { place in
        var changed = valid
        changed[place] ^= 0xC1
        return changed
      }
  }
}
