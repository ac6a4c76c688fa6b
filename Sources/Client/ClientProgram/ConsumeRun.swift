internal import JSON
import LogAPI
package import DistlogClient

/// One run of `consume`: reads batches, prints their records, and reports a summary. Printing blocks the main thread,
/// so a slow reader of the output slows down the server instead of filling this program's memory.
@MainActor
package final class ConsumeRun {
  package struct Limits: Sendable {
    /// Maximum number of records to print; nil for no limit.
    package var records: UInt64?
    /// Stop after the record with which the printed values reach this many bytes; nil for no limit.
    package var bytes: UInt64?

    package init() {}

    func isReached(by summary: Summary) -> Bool {
      if let records, summary.records >= records { return true }
      if let bytes, summary.bytes >= bytes { return true }
      return false
    }
  }

  private let client: DistlogClient
  private let writer: RecordWriter
  private let limits: Limits
  /// Commits what was printed; nil if the read has no cursor.
  private let keeper: CursorKeeper?
  private let output: OutputSink
  private let notes: Notes
  private let interrupt: Interrupt
  private let began = ContinuousClock.now
  private var summary = Summary()
  /// The name of the log that is read, unless there are several.
  private var log = LogName.default
  /// Of the last record that was printed.
  private var lastOffset: UInt64 = 0
  /// Whether the server has skipped deleted records in a gap, which it does whatever `--on-lost` says.
  private var hasTruncationGap: Bool = false
  private var buffer = OutputBuffer(capacity: 512 << 10)

  package init(
    client: DistlogClient, writer: RecordWriter, limits: Limits,
    keeper: CursorKeeper? = nil, output: OutputSink, notes: Notes, interrupt: Interrupt
  ) {
    self.client = client
    self.writer = writer
    self.limits = limits
    self.keeper = keeper
    self.output = output
    self.notes = notes
    self.interrupt = interrupt
  }

  package func run(_ options: ConsumeOptions) async throws {
    var failure: (any Error)?
    log = LogName.canonical(LogName.meant(by: options.log))
    do {
      let check = Task { await warnBeyondEnd(options) }
      let watch = Task { if options.stop == .never { await watchForLeader() } }
      defer {
        check.cancel()
        watch.cancel()
      }
      if !isFull { try await read(client.session(options)) }
      if summary.records == 0, !interrupt.isRaised { try await checkStart(options) }
    } catch {
      failure = error
    }
    if output.isReaderGone { failure = ProgramFailure.output(.readerGone) }
    if failure == nil, hasTruncationGap, options.lost == .fail {
      failure = ProgramFailure(
        .offsetOutOfRange, code: .offsetTruncated, "records were deleted before they were read",
        hint: "--on-lost skip accepts that")
    }
    do {
      // In a task of its own, because an interrupt has cancelled this one.
      try await Task { [keeper] in try await keeper?.flush() }.value
    } catch {
      // If the cursor was lost, that has ended the read.
      failure = error
    }
    if output.isReaderGone, keeper != nil, summary.records > 0 {
      var text: String =
        "the output was closed, and the cursor has passed what was left in the pipe"
      if case .offset(let start) = options.start { text += "; this run began at offset \(start)" }
      notes.warn(text)
    }
    summary.elapsed = .now - began
    if failure == nil || summary.records > 0 { notes.summary(summary) }
    if let failure { throw failure }
  }

  /// Throws if `--from` is beyond the end of the log. Empty output alone would look like "no new records".
  private func checkStart(_ options: ConsumeOptions) async throws {
    guard case .offset(let offset) = options.start, options.stop == .end else { return }
    try await client.checkStart(offset, in: options.log)
  }

  /// Warns if `--from` is beyond the end of the log. Without a warning, the wait would look like a hung server.
  private func warnBeyondEnd(_ options: ConsumeOptions) async {
    guard case .offset(let offset) = options.start, options.stop != .end else { return }
    do {
      try await client.checkStart(offset, in: options.log)
    } catch {
      // Only an offset beyond the log's end matters here. The read itself meets and reports all other errors.
      guard error.reason == .offsetOutOfRange, let end = error.metadata["end"] else { return }
      notes.warn("waiting for offset \(offset); the next record gets offset \(end)")
    }
  }

  /// Warns when the cluster has lost its leader, because no new records can arrive until there is another.
  private func watchForLeader() async {
    var hasLeader = true
    var seen = summary.records
    while (try? await Task.sleep(for: .seconds(5))) != nil {
      guard summary.records == seen else {
        seen = summary.records
        continue
      }
      guard let list = try? await client.servers(), hasLeader != !list.leaderID.isEmpty else {
        continue
      }
      hasLeader.toggle()
      notes.warn(
        hasLeader
          ? "there is a leader again" : "there is no leader: no new records until one is elected")
    }
  }

  private var isFull: Bool { limits.isReached(by: summary) }

  private func read(_ session: ConsumeSession) async throws {
    session.onReconnect = { [notes] error, _ in
      Task { @MainActor in notes.warn("\(error.message); continuing over a new connection") }
    }
    while !isFull, !interrupt.isRaised {
      let batch: RecordBatch?
      do {
        batch = try await session.next()
      } catch {
        if interrupt.isRaised { return }
        throw error
      }
      guard let batch else { return }
      try take(batch)
    }
  }

  private func take(_ batch: RecordBatch) throws {
    summary.lostRecords += batch.lostRecords
    if batch.gap == .truncated { hasTruncationGap = true }
    if let warning = LossText.warning(for: batch) { notes.warn(warning) }
    let whole = try render(batch, limit: .max)
    var written = 0
    do {
      try buffer.withUnsafeBytes { try output.write($0, written: &written) }
    } catch {
      // Format the batch again, to count only the records that were written completely.
      summary = try render(batch, limit: written)
      throw error
    }
    let printed: Int = Int(whole.records - summary.records)
    summary = whole
    // If the limit was reached inside this batch, the rest of it was not printed.
    try keeper?.passed(printed, of: batch, next: isFull ? lastOffset + 1 : nil)
    notes.progress(records: summary.records, bytes: summary.bytes)
  }

  /// Formats a batch into `buffer`. Returns `summary` plus the records whose text ends in the first `limit` bytes.
  private func render(_ batch: RecordBatch, limit: Int) throws -> Summary {
    buffer.removeAll()
    var counted = summary
    try batch.forEach { record throws(DistlogError) in
      try writer.write(
        record, of: batch.log.isEmpty ? log : batch.log, isOneOfSeveral: !batch.log.isEmpty,
        to: &buffer)
      guard buffer.count <= limit else { return false }
      counted.records += 1
      counted.bytes += UInt64(record.value.count)
      lastOffset = record.offset
      if batch.log.isEmpty { counted.lastOffset = record.offset }
      return !limits.isReached(by: counted)
    }
    return counted
  }
}

extension ProgramFailure {
  /// Converts an error on standard output. A pipe that its reader closed (`consume | head`) counts as success.
  package static func output(_ failure: OutputSink.Failure) -> ProgramFailure {
    switch failure {
    case .readerGone: ProgramFailure(.success, code: "READER_GONE", "")
    case .io(let code): .io("standard output cannot be written", errno: code)
    case .interrupted:
      ProgramFailure(
        .interrupted, code: .interrupted,
        "interrupted while standard output was blocked; the output may end inside a record")
    }
  }
}
