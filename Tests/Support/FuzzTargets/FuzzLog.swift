import CommitLog
import Synchronization

/// A log on a `FuzzDisk`, with checks that every log must pass if it can be opened.
struct FuzzLog {
  let disk: FuzzDisk
  let engine: LogEngine<FuzzDisk>
  private let path: String
  private let reader: LogReader<FuzzDisk>

  /// Throws if the log cannot be opened.
  init(
    _ disk: FuzzDisk, at path: String = LogFolderBytes.folder, acknowledgesOnWrite: Bool = true
  ) throws(CommitLogError) {
    self.disk = disk
    self.path = path
    var options = Self.options
    options.acknowledgesOnWrite = acknowledgesOnWrite
    engine = try LogEngine(path, disk: disk, options: options)
    reader = LogReader(engine, reach: .disk)
  }

  /// Small segments, and a clock that shows the same times in every run.
  static var options: CommitLog.Options {
    let time = Atomic<UInt64>(1_000)
    var options = CommitLog.Options()
    options.segmentBytes = 1024
    options.indexBytes = 4 * 12
    options.reserveStep = 256
    options.clock = {
      time.add(1, ordering: .relaxed)
      return time.load(ordering: .relaxed)
    }
    return options
  }

  /// The records from `offset` on; nil if they cannot be read.
  func records(from offset: UInt64, maxRecords: Int = 2_000) -> [Record]? {
    try? reader.read(from: offset, maxRecords: maxRecords, maxBytes: 1 << 20)
  }

  /// A backup of the log.
  func image() throws -> [UInt8] {
    var bytes: [UInt8] = []
    _ = try engine.backup { bytes += $0 }
    return bytes
  }

  /// Looks up a time. The result must be an offset of the log.
  func lookUp(_ time: UInt64) throws(FuzzFinding) {
    let offsets = engine.offsets
    if let found = try? engine.offset(at: time, below: .max, reach: .disk) {
      try require(offsets.contains(found.offset), "time \(time) is at \(found.offset)")
    }
    if let found = (try? engine.offset(atLogTime: time)) ?? nil {
      try require(offsets.contains(found), "log time \(time) is at \(found)")
    }
    _ = try? engine.firstLogTime()
  }

  /// Appends a record, closes the log and opens it again. All records must still
  /// be there, with the new one.
  func appendAndReopen(_ before: [Record]?) throws(FuzzFinding) {
    let offsets = engine.offsets
    let value: [UInt8] = Array("appended".utf8)
    guard let appended = try? engine.append([Record(value: value)]) else { return }
    try require(
      appended == offsets.upperBound..<offsets.upperBound + 1,
      "the record after \(offsets) got the offsets \(appended)")
    do throws(CommitLogError) {
      try engine.close()
    } catch {
      throw FuzzFinding("a log with a new record cannot be closed: \(error)")
    }
    let again: FuzzLog
    do throws(CommitLogError) {
      again = try FuzzLog(disk, at: path)
    } catch {
      throw FuzzFinding("after a write, the log cannot be opened again: \(error)")
    }
    try require(
      again.engine.offsets == offsets.lowerBound..<appended.upperBound,
      "\(again.engine.offsets) after \(offsets) and one record")
    try require(
      again.records(from: appended.lowerBound)?.map(\.value) == [value],
      "the appended record is not served")
    // Skips logs with a valid checksum over a wrong record count.
    // Distlog does not write such frames.
    guard let before, UInt64(before.count) == offsets.upperBound - offsets.lowerBound else {
      return
    }
    try require(
      again.records(from: offsets.lowerBound)?.dropLast() == before[...],
      "older records have changed after an append")
  }
}

/// The log's own record. In files that also import LogAPI, `Record` is ambiguous, and
/// `CommitLog.Record` means a member of the class `CommitLog`.
typealias StoredRecord = Record
