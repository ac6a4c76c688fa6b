package import CommitLog
package import NIOCore

/// Reads as many records (a run) as fit into one message to a consumer. `LogReader` alone returns only
/// records that were written together: after many small requests, consumers would get as many small messages.
///
/// Confined to one thread, whose consumers share its buffer.
package final class RunBatcher {
  /// Maximum size of one message to a consumer.
  package struct Limits {
    let log: PartTree
    /// Only records below this offset are returned.
    let offset: UInt64
    let records: Int
    let bytes: Int

    package init(log: PartTree = .default, offset: UInt64, records: Int, bytes: Int) {
      (self.log, self.offset, self.records, self.bytes) = (log, offset, records, bytes)
    }
  }

  private let reader: LogReader<LinuxDisk>
  private var memory = UnsafeMutableRawBufferPointer.allocate(byteCount: 64 << 10, alignment: 16)
  private var used = 0
  private var records = 0
  /// From the first record in `memory` to after the last.
  private var offsets: Range<UInt64> = 0..<0
  /// Whether the closure passed to `read` is using a run. Another read would overwrite the run's bytes.
  private var isReading = false

  init(_ reader: LogReader<LinuxDisk>) {
    self.reader = reader
  }

  deinit {
    memory.deallocate()
  }

  /// Passes the next run to `body`, and moves the cursor to its end. Without a run, the cursor may have passed removed offsets.
  package func read(
    _ cursor: inout LogCursor, _ limits: Limits, reach: Reach? = nil, prepared: PreparedRead? = nil,
    _ body: (RecordRun) -> Void
  ) throws(CommitLogError) -> ReadOutcome {
    precondition(!isReading, "a read was started during another one")
    isReading = true
    defer { isReading = false }
    used = 0
    records = 0
    let outcome = try reader.read(
      &cursor, of: limits.log, limit: limits.offset, maxRecords: limits.records,
      maxBytes: limits.bytes,
      reach: reach, prepared: prepared
    ) { run throws(CommitLogError) in
      if isEnough(run, limits) { body(run) } else { copy(run) }
    }
    guard outcome == .run, records > 0 else { return outcome }
    fill(&cursor, limits)
    body(RecordRun(UnsafeRawBufferPointer(rebasing: memory[..<used]), offsets, count: records))
    return .run
  }

  /// Whether a consumer has to let others go on: thousands of slow runs can take longer than an election timeout.
  package func hasTakenLong(since began: NIODeadline) -> Bool {
    NIODeadline.now() - began > .milliseconds(2) && reader.isSlow
  }

  /// Adds records while they fit into the message. Stops before records that are damaged or not in memory: the message
  /// is sent first, and the next call of `read` reports the damage or waits for the disk.
  private func fill(_ cursor: inout LogCursor, _ limits: Limits) {
    let began = NIODeadline.now()
    var runs = 0
    while records < limits.records, used < limits.bytes {
      runs += 1
      if runs % 32 == 0, hasTakenLong(since: began) { return }
      let before = cursor
      var fits = false
      let outcome = try? reader.read(
        &cursor, of: limits.log, limit: limits.offset, maxRecords: limits.records - records,
        maxBytes: limits.bytes - used, reach: .memory
      ) { run throws(CommitLogError) in
        fits = run.bytes.count <= limits.bytes - used
        if fits { copy(run) }
      }
      guard outcome == .run, fits else {
        cursor = before
        return
      }
    }
  }

  /// Whether a run is large enough for a message of its own, so that it need not be copied.
  private func isEnough(_ run: RecordRun, _ limits: Limits) -> Bool {
    run.bytes.count >= limits.bytes / 2 || run.count >= limits.records
      || run.endOffset >= limits.offset
  }

  private func copy(_ run: RecordRun) {
    let needed = used + run.bytes.count
    if needed > memory.count {
      let larger = UnsafeMutableRawBufferPointer.allocate(
        byteCount: max(needed, memory.count * 2), alignment: 16)
      larger.copyMemory(from: UnsafeRawBufferPointer(rebasing: memory[..<used]))
      memory.deallocate()
      memory = larger
    }
    UnsafeMutableRawBufferPointer(rebasing: memory[used..<needed]).copyMemory(from: run.bytes)
    used = needed
    offsets = (records == 0 ? run.firstOffset : offsets.lowerBound)..<run.endOffset
    records += run.count
  }
}
