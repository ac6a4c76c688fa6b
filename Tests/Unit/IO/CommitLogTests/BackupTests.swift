@testable import SimulatedDisk
import CommitLog
import Testing

@testable import struct CommitLog.Restore
@testable import struct CommitLog.BackupReader
@testable import struct CommitLog.BackupWriter

/// Hands out bytes in small pieces.
final class ByteSource {
  private var rest: ArraySlice<UInt8>
  private let step: Int

  init(_ bytes: [UInt8], step: Int = 700) {
    rest = bytes[...]
    self.step = step
  }

  func read(_ buffer: UnsafeMutableRawBufferPointer) -> Int {
    let count = min(buffer.count, step, rest.count)
    buffer.copyBytes(from: rest.prefix(count))
    rest = rest.dropFirst(count)
    return count
  }
}

extension LogEngine {
  /// Takes a backup of the whole log. `during` runs after each piece.
  func backup(_ during: () throws -> Void = {}) throws -> [UInt8] {
    var bytes: [UInt8] = []
    var writer = try BackupWriter(self)
    // One frame in each piece.
    writer.pieceBytes = 1
    while let piece = try writer.next() {
      try during()
      bytes += piece
    }
    return bytes
  }
}

extension SimulatedDisk {
  func restore(
    _ backup: [UInt8], to target: String, _ options: CommitLog.Options, keepsClusterID: Bool = false
  ) throws -> BackupSummary {
    let source = ByteSource(backup)
    var reader = try BackupReader("image", source.read)
    let restore = Restore(
      disk: self, target: target, options: options, keepsClusterID: keepsClusterID)
    return try restore.run(&reader, source.read)
  }
}

/// Backups are complete even if the log changes meanwhile, and damaged backups are rejected.
@Suite struct BackupTests {
  /// A log of several segments with three records in each batch. Its start is inside a batch.
  private func prepared(
    _ disk: SimulatedDisk = SimulatedDisk(), batches: Int = 14, start: UInt64 = 5
  ) throws -> (log: SimulatedLog, clock: TestClock, options: CommitLog.Options) {
    let clock = TestClock()
    let options = CommitLog.Options.small(clock, entries: 4)
    let log = try SimulatedLog("/log", disk: disk, options: options)
    var random = SeededRandom(seed: 21)
    for number in 0..<UInt64(batches) {
      clock.advance(1_000)
      _ = try log.append(
        [random.record(number), Record(value: [UInt8(number)]), random.record(number + 100)])
    }
    if start > 0 { try log.truncatePrefix(before: start) }
    return (log, clock, options)
  }

  @Test func `a backup has the log as it was when the backup began, despite appends and retention`()
    throws
  {
    let (log, clock, options) = try prepared()
    let before = try log.allRecords()
    let tail = log.tail
    var appended = 0
    let backup = try log.backup {
      // Appends, new segments and retention between any two pieces.
      clock.advance(10)
      _ = try log.append([Record(value: [9]), Record(value: [8])])
      appended += 1
      if appended == 12 { try log.truncatePrefix(before: 40) }
    }
    #expect(appended >= 12 && log.offsets.lowerBound == 40)
    let other = SimulatedDisk()
    let summary = try other.restore(backup, to: "/copy", options)
    #expect(summary.offsets == 5..<42 && summary.bytes == UInt64(backup.count))
    let copy = try SimulatedLog("/copy", disk: other, options: options)
    #expect(copy.offsets == 5..<42)
    #expect(try copy.allRecords() == before)
    #expect(copy.tail.nextIndex == tail.nextIndex && copy.tail.lastTerm == tail.lastTerm)
    #expect(copy.tail.maxTimestamp == tail.maxTimestamp)
    #expect(copy.tail.lastLogTime == tail.lastLogTime)
    #expect(try copy.append([Record(value: [1])]) == 42..<43)
    #expect(copy.segmentCount > 2)
    #expect(other.paths(ending: "").allSatisfy { !$0.contains(".restoring") })
    try copy.close()
    let again = try SimulatedLog("/copy", disk: other, options: options)
    #expect(try again.allRecords().count == before.count + 1)
  }

  @Test func `a restored log has new ids, and keeps the cluster id only on request`() throws {
    let (log, _, options) = try prepared()
    let backup = try log.backup()
    let disk = SimulatedDisk()
    _ = try disk.restore(backup, to: "/new", options)
    _ = try disk.restore(backup, to: "/kept", options, keepsClusterID: true)
    let new = try SimulatedLog("/new", disk: disk, options: options).identity
    let kept = try SimulatedLog("/kept", disk: disk, options: options).identity
    #expect(new.clusterID != log.identity.clusterID)
    #expect(kept.clusterID == log.identity.clusterID)
    for restored in [new, kept] {
      #expect(restored.logInstanceID != log.identity.logInstanceID)
      #expect(restored.storageID != log.identity.storageID)
    }
  }

  @Test func `a restored log keeps its next offset even if it has no records`() throws {
    for records in [0, 14] {
      let disk = SimulatedDisk()
      let (log, _, options) = try prepared(disk, batches: records, start: 0)
      try log.truncatePrefix(before: UInt64(records * 3))
      _ = try disk.restore(try log.backup(), to: "/copy", options)
      let copy = try SimulatedLog("/copy", disk: disk, options: options)
      let end = UInt64(records * 3)
      #expect(copy.offsets == end..<end)
      #expect(copy.tail.lastLogTime == log.tail.lastLogTime)
      #expect(copy.tail.maxTimestamp == log.tail.maxTimestamp)
      #expect(copy.tail.nextIndex == log.tail.nextIndex)
      #expect(try copy.append([Record(value: [1])]) == end..<end + 1)
    }
  }

  @Test func `a backup with any flipped bit is rejected, and leaves no files`() throws {
    let (log, _, options) = try prepared(batches: 5, start: 2)
    let backup = try log.backup()
    for byte in backup.indices {
      for bit in 0..<8 {
        var damaged = backup
        damaged[byte] ^= 1 << UInt8(bit)
        #expect(throws: CommitLogError.self, "byte \(byte), bit \(bit)") {
          let source = ByteSource(damaged)
          var reader = try BackupReader("image", source.read)
          _ = try reader.run(source.read) { _, _ in }
        }
        guard bit == byte % 8 else { continue }
        try expectRefused(damaged, options, "byte \(byte), bit \(bit)")
      }
    }
  }

  /// The restore must fail, and leave no files.
  private func expectRefused(
    _ backup: [UInt8], _ options: CommitLog.Options, _ what: String
  ) throws {
    let disk = SimulatedDisk()
    #expect(throws: CommitLogError.self, "\(what)") {
      _ = try disk.restore(backup, to: "/copy", options)
    }
    let left = disk.paths(ending: "")
    #expect(
      left.isEmpty && !disk.exists("/copy")
        && disk.paths(ending: "").allSatisfy { !$0.contains(".restoring") }, "\(what)")
  }

  @Test func `a backup that is cut off, or followed by other bytes, is rejected`() throws {
    let (log, _, options) = try prepared(batches: 5, start: 2)
    let backup = try log.backup()
    for count in backup.indices {
      try expectRefused(Array(backup[..<count]), options, "\(count) bytes")
    }
    try expectRefused(backup + [0], options, "one byte more")
    try expectRefused(backup + backup, options, "the backup twice")
  }

  @Test func `a backup with swapped or missing chunks is rejected`() throws {
    let (log, _, options) = try prepared(batches: 3, start: 0)
    let backup = try log.backup()
    var chunks: [ArraySlice<UInt8>] = []
    var place = 128
    while place < backup.count {
      let length = backup[place..<place + 3].reversed().reduce(0) { $0 << 8 | Int($1) }
      let end = place + 16 + (length == 0 ? 16 : length)
      chunks.append(backup[place..<end])
      place = end
    }
    #expect(chunks.count == 4)
    let swapped = Array(backup[..<128]) + chunks[1] + chunks[0] + chunks[2] + chunks[3]
    #expect(throws: CommitLogError.self) {
      _ = try SimulatedDisk().restore(swapped, to: "/copy", options)
    }
    let missing = Array(backup[..<128]) + chunks[0] + chunks[1] + chunks[3]
    #expect(throws: CommitLogError.self) {
      _ = try SimulatedDisk().restore(missing, to: "/copy", options)
    }
  }

  @Test func `a backup is never restored into a folder that is not empty`() throws {
    let disk = SimulatedDisk()
    let (log, _, options) = try prepared(disk)
    let backup = try log.backup()
    let records = try log.allRecords()
    try log.close()
    let error = #expect(throws: CommitLogError.self) {
      _ = try disk.restore(backup, to: "/log", options)
    }
    guard case .notADataFolder = error else {
      Issue.record("\(String(describing: error))")
      return
    }
    #expect(try SimulatedLog("/log", disk: disk, options: options).allRecords() == records)
  }

  @Test func `a backup fails if committed records are truncated meanwhile`() throws {
    let (log, _, _) = try prepared()
    var pieces = 0
    #expect(throws: CommitLogError.changedDuringBackup) {
      _ = try log.backup {
        pieces += 1
        if pieces == 4 { try log.truncateSuffix(from: 30) }
      }
    }
  }

  /// Fourteen committed entries and five that are not committed, with three records each.
  private func replicated() throws -> (SimulatedLog, CommitLog.Options) {
    let disk = SimulatedDisk()
    let (log, _, options) = try prepared(disk)
    try log.close()
    var replicated = options
    replicated.acknowledgesOnWrite = false
    let opened = try SimulatedLog("/log", disk: disk, options: replicated)
    // A single server has committed the first entries at once. The next ones are not committed.
    for number in 0..<5 as Range<UInt64> {
      let tail = opened.tail
      let batch = FrameBatch(capacity: 1024)
      batch.begin(
        kind: .data, index: tail.nextIndex, term: 2, baseOffset: tail.nextOffset,
        logTime: 100_000 + number, commitMark: tail.commitMark,
        maxTimestampSoFar: tail.maxTimestamp)
      for part in 0..<3 as Range<UInt8> { batch.append(Record(value: [UInt8(number), part])) }
      batch.end()
      if let error = opened.write([batch]).error { throw error }
    }
    return (opened, options)
  }

  @Test func `a backup of a replicated log has committed records only`() throws {
    let (log, options) = try replicated()
    #expect(log.offsets == 5..<57 && log.tail.commitMark == 14)
    for (committedEnd, end) in [(0, 42), (42, 42), (45, 45), (51, 51), (57, 57)]
      as [(UInt64, UInt64)]
    {
      var backup: [UInt8] = []
      let summary = try log.backup(committedEnd: committedEnd) { backup += $0 }
      #expect(summary.offsets == 5..<end)
      let disk = SimulatedDisk()
      _ = try disk.restore(backup, to: "/copy", options)
      let copy = try SimulatedLog("/copy", disk: disk, options: options)
      #expect(try copy.allRecords() == log.allRecords().filter { $0.offset < end })
      let last = try log.header(at: end / 3)
      #expect(copy.tail.lastLogTime == last.logTime && copy.tail.lastTerm == last.term)
    }
  }

  @Test func `a backup continues if uncommitted entries are truncated`() throws {
    let (log, options) = try replicated()
    var pieces = 0
    var writer = try BackupWriter(log, committedEnd: 45)
    writer.pieceBytes = 1
    var backup: [UInt8] = []
    while let piece = try writer.next() {
      pieces += 1
      if pieces == 4 { try log.truncateSuffix(fromIndex: 16) }
      backup += piece
    }
    let summary = try SimulatedDisk().restore(backup, to: "/copy", options)
    #expect(pieces > 10 && summary.offsets == 5..<45)
  }

  @Test func `a backup of a damaged log fails`() throws {
    let disk = SimulatedDisk()
    let (log, _, _) = try prepared(disk)
    disk.flip(disk.paths(ending: ".store")[1], 200, mask: 4)
    #expect(throws: CommitLogError.self) { _ = try log.backup() }
  }

  @Test
  func `a power cut between any two system calls of a restore leaves the whole log or nothing`()
    throws
  {
    let (log, clock, options) = try prepared(batches: 8)
    let backup = try log.backup()
    let records = try log.allRecords()
    let whole = SimulatedDisk()
    _ = try whole.restore(backup, to: "/copy", options)
    var complete = 0
    for call in 0..<whole.calls {
      for fate in CrashFate.allCases {
        let disk = SimulatedDisk()
        disk.faults.powerOffAfter = call
        #expect(throws: CommitLogError.self) { _ = try disk.restore(backup, to: "/copy", options) }
        var random = SeededRandom(seed: UInt64(call))
        let copy = disk.afterPowerCut(fate, &random)
        if copy.exists("/copy/identity") {
          complete += 1
        } else {
          #expect(try copy.names(in: "/copy").isEmpty)
          _ = try copy.restore(backup, to: "/copy", options)
        }
        let restored = try SimulatedLog("/copy", disk: copy, options: .small(clock, entries: 4))
        #expect(try restored.allRecords() == records, "call \(call), \(fate)")
      }
    }
    #expect(complete > 0 && whole.calls > 40)
  }

  @Test func `EIO at any call of a restore is reported, and the next attempt succeeds`() throws {
    let (log, _, options) = try prepared(batches: 8)
    let backup = try log.backup()
    let records = try log.allRecords()
    let whole = SimulatedDisk()
    _ = try whole.restore(backup, to: "/copy", options)
    for call in 1...whole.calls {
      let disk = SimulatedDisk()
      disk.faults.failingCall = call
      let error = #expect(throws: CommitLogError.self) {
        _ = try disk.restore(backup, to: "/copy", options)
      }
      switch error {
      case .io, .poisoned: break
      default: Issue.record("call \(call): \(String(describing: error))")
      }
      if !disk.exists("/copy/identity") { _ = try disk.restore(backup, to: "/copy", options) }
      let restored = try SimulatedLog("/copy", disk: disk, options: options)
      #expect(try restored.allRecords() == records)
    }
  }

  @Test func `a backup that claims packs before the first entry is rejected`() throws {
    let (log, _, options) = try prepared(batches: 2, start: 0)
    var backup = try log.backup()
    backup[8] = 4
    let sum = CRC32C.checksum(Array(backup[8..<128]))
    for byte in 0..<4 { backup[4 + byte] = UInt8(truncatingIfNeeded: sum >> UInt32(8 * byte)) }
    #expect(throws: CommitLogError.self) {
      _ = try SimulatedDisk().restore(backup, to: "/copy", options)
    }
  }

  @Test func `a backup of an unknown format is rejected, and the error names both formats`() throws
  {
    let (log, _, options) = try prepared(batches: 2, start: 0)
    var backup = try log.backup()
    backup[8] = 5
    let sum = CRC32C.checksum(Array(backup[8..<128]))
    for byte in 0..<4 { backup[4 + byte] = UInt8(truncatingIfNeeded: sum >> UInt32(8 * byte)) }
    #expect(
      throws: CommitLogError.unsupportedFormat(file: "image", found: 5, supported: 4)
    ) { _ = try SimulatedDisk().restore(backup, to: "/copy", options) }
  }
}
