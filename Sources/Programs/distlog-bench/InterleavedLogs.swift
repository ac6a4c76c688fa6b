import ArgumentParser
import CommitLog
import Foundation

/// `distlog-bench interleaved`: measures reading one of many logs whose frames take turns in the same files.
struct InterleavedLogs: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "interleaved",
    abstract:
      "Measure reading every n-th frame of a log, as the reader of one of n named logs would.",
    discussion: """
      Writes frames with one record of 128 bytes to a new folder inside --folder, and removes it afterwards. \
      Each figure is the median of reading five logs. Every frame's checksums and offset are checked.
      """)

  @Option(help: "A folder on the disk to measure.") var folder = NSTemporaryDirectory()
  @Option(help: "Size of all logs together, in MiB. It should fit into the page cache.")
  var mib = 10_240
  @Option(help: "Number of logs.") var logs = 10_000

  /// Where a frame is: what a table of one log's frames would say.
  private struct Place {
    let file: Int32
    let position: Int
    let bytes: Int
    let offset: UInt64
  }

  private struct SegmentFiles {
    let store: Int32
    let baseOffset: Int
    /// Entries of 12 bytes: relative offset (4), position (8).
    let index: Data
  }

  func validate() throws {
    guard logs >= 5, mib >= 128 else {
      throw ValidationError("--logs must be at least 5, and --mib at least 128")
    }
  }

  func run() throws {
    OpenFiles.raiseLimit()
    let path = "\(folder)/interleaved-\(ProcessInfo.processInfo.processIdentifier)"
    defer { try? FileManager.default.removeItem(atPath: path) }
    let segments = try fill(path)
    let engine = try LogEngine(path, disk: LinuxDisk(), options: CommitLog.Options())
    let reader = EngineReader(engine)
    print("\(places(of: 0, in: segments).count) records in each of \(logs) logs; records a second:")
    for (name, read) in [
      ("the reader of consumers", { try self.read($0, with: reader) }),
      ("one pread for each frame", { try self.read($0, ahead: 0) }),
      ("the same, 64 frames read ahead", { try self.read($0, ahead: 64) }),
    ] as [(String, ([Place]) throws -> Void)] {
      var (cold, warm): ([Double], [Double]) = ([], [])
      for log in 0..<5 {
        let places = places(of: log * (logs / 5), in: segments)
        for segment in segments { posix_fadvise(segment.store, 0, 0, POSIX_FADV_DONTNEED) }
        cold.append(try rate(places, read))
        warm.append(try rate(places, read))
      }
      print("\(name): \(Row.number(cold.sorted()[2])) cold, \(Row.number(warm.sorted()[2])) warm")
    }
    try engine.close()
  }

  private func fill(_ path: String) throws -> [SegmentFiles] {
    let engine = try LogEngine(path, disk: LinuxDisk(), options: CommitLog.Options())
    let record = Record(value: [UInt8](repeating: 0x5A, count: 128))
    var offset: UInt64 = 0
    while CommitLog(engine).sizeBytes < mib << 20 {
      let group = FrameBatch()
      for _ in 0..<10_000 {
        group.begin(
          kind: .data, index: offset + 1, term: 1, baseOffset: offset, logTime: offset + 1,
          commitMark: 0, maxTimestampSoFar: 0)
        group.append(record)
        group.end()
        offset += 1
      }
      if let error = engine.write([group]).error { throw error }
    }
    try engine.close()
    let names = try FileManager.default.contentsOfDirectory(atPath: engine.folder)
    return try names.filter { $0.hasSuffix(".store") }.sorted().map { name in
      let base = name.dropLast(".store".count)
      return SegmentFiles(
        store: open("\(engine.folder)/\(name)", O_RDONLY), baseOffset: Int(base) ?? 0,
        index: try Data(contentsOf: URL(fileURLWithPath: "\(engine.folder)/\(base).index")))
    }
  }

  /// Leaves out the last frame of each segment, whose end the index does not have.
  private func places(of log: Int, in segments: [SegmentFiles]) -> [Place] {
    segments.flatMap { segment in
      func position(_ entry: Int) -> Int {
        segment.index.withUnsafeBytes {
          $0.loadUnaligned(fromByteOffset: 12 * entry + 4, as: Int.self)
        }
      }
      let first = (log + logs - segment.baseOffset % logs) % logs
      return stride(from: first, to: segment.index.count / 12 - 1, by: logs).map {
        Place(
          file: segment.store, position: position($0), bytes: position($0 + 1) - position($0),
          offset: UInt64(segment.baseOffset + $0))
      }
    }
  }

  private func rate(_ places: [Place], _ read: ([Place]) throws -> Void) rethrows -> Double {
    let began = monotonicNow()
    try read(places)
    return Double(places.count) * 1e9 / Double(monotonicNow() - began)
  }

  private func read(_ places: [Place], with reader: EngineReader<LinuxDisk>) throws {
    for place in places {
      var cursor = LogCursor(nextOffset: place.offset)
      _ = try reader.read(&cursor, limit: .max, maxRecords: 1, maxBytes: 1 << 20, mayBlock: true) {
        _ in
      }
      guard cursor.nextOffset == place.offset + 1 else { throw missing(place) }
    }
  }

  private func read(_ places: [Place], ahead: Int) throws {
    for (number, place) in places.enumerated() {
      if ahead > 0, number % ahead == 0 {
        for next in places[number...].prefix(ahead) {
          posix_fadvise(next.file, next.position, next.bytes, POSIX_FADV_WILLNEED)
        }
      }
      var bytes = [UInt8](repeating: 0, count: place.bytes)
      guard pread(place.file, &bytes, place.bytes, place.position) == place.bytes,
        try StoredFrames(checking: bytes).headers.first?.baseOffset == place.offset
      else { throw missing(place) }
    }
  }

  private func missing(_ place: Place) -> ValidationError {
    ValidationError("the record at offset \(place.offset) was not read")
  }
}
