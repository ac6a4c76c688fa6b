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

  /// A write takes no further batch once the messages of its batches have this size.
  private static let bytesInWrite: Int = 128 << 10

  private let client: DistlogClient
  private let writer: RecordWriter
  private let limits: Limits
  /// Commits what was printed; nil if the read has no cursor.
  private let keeper: CursorKeeper?
  private var cursor: CursorOutput?
  private let output: OutputSink
  private var reader: OutputReader
  private let notes: Notes
  private let interrupt: Interrupt
  private let began = ContinuousClock.now
  private var summary = Summary()
  /// The name of the log that is read, unless there are several.
  private var log = LogName.default
  private var isBackward: Bool = false
  /// The records in `buffer`, if the read has a cursor.
  private var printed: [CursorOutput.Printed] = []
  private var buffer = OutputBuffer(capacity: 512 << 10)

  package init(
    client: DistlogClient, writer: RecordWriter, limits: Limits,
    keeper: CursorKeeper? = nil, output: OutputSink, notes: Notes, interrupt: Interrupt
  ) {
    self.client = client
    self.writer = writer
    self.limits = limits
    self.keeper = keeper
    cursor = keeper.map { CursorOutput($0) }
    self.output = output
    reader = OutputReader(output)
    self.notes = notes
    self.interrupt = interrupt
  }

  package func run(_ options: ConsumeOptions) async throws {
    var failure: (any Error)?
    if !options.log.isEmpty { log = options.log }
    isBackward = options.isBackward
    var options: ConsumeOptions = options
    options.prefersGuard = options.hasFilter && !options.readsSeveral
    do {
      let check = Task { [options] in await warnBeyondEnd(options) }
      let watch = Task { [options] in if options.stop == .never { await watchForLeader() } }
      let pipe = Task { if keeper != nil { try await watchReader() } }
      defer {
        pipe.cancel()
        check.cancel()
        watch.cancel()
      }
      if !isFull { try await read(client.session(options)) }
      if summary.records == 0, !interrupt.isRaised { try await checkStart(options) }
    } catch {
      failure = error
    }
    do {
      if keeper != nil {
        try reader.waitUntilRead { try cursor?.pass(upTo: $0) }
        try passRead()
      }
    } catch {
      // The cursor is lost, which `flush` reports.
    }
    if output.isReaderGone { failure = ProgramFailure.output(.readerGone) }
    do {
      // In a task of its own, because an interrupt has cancelled this one.
      try await Task { [keeper] in try await keeper?.flush() }.value
    } catch {
      // If the cursor was lost, that has ended the read.
      failure = error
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

  /// Moves the cursor on while the read waits for records.
  private func watchReader() async throws {
    while true {
      try await Task.sleep(for: .milliseconds(100))
      try passRead()
    }
  }

  private func passRead() throws(DistlogError) {
    reader.refresh()
    try cursor?.pass(upTo: reader.bytesRead)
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
      try take(batch, from: session)
    }
    if isFull, let shortfall = session.shortfall { throw shortfall }
  }

  /// Prints a batch, and in the same write the small ones that have arrived after it.
  private func take(_ first: RecordBatch, from session: ConsumeSession) throws {
    summary.lostRecords += first.lostRecords
    if let warning = LossText.warning(for: first) { notes.warn(warning) }
    let before: Int = reader.bytesWritten
    var (batches, whole, next): ([RecordBatch], Summary, RecordBatch?) = ([], summary, first)
    var received: Int = 0
    buffer.removeAll()
    while let batch = next {
      whole = try render(batch, addingTo: whole, limit: .max, after: before)
      cursor?.add(printed, of: batch)
      batches.append(batch)
      received += batch.messageBytes
      let isEnough: Bool = received >= Self.bytesInWrite || limits.isReached(by: whole)
      next = isEnough ? nil : session.nextIfReady()
    }
    do {
      try buffer.withUnsafeBytes { try reader.write($0) }
    } catch {
      // Format the batches again, to count only the records that were written completely.
      buffer.removeAll()
      for batch in batches {
        summary = try render(
          batch, addingTo: summary, limit: reader.bytesWritten - before, after: before)
      }
      throw error
    }
    summary = whole
    if keeper != nil { try passRead() }
    notes.progress(records: summary.records, bytes: summary.bytes)
  }

  /// Appends the text of a batch to `buffer`. Returns `summary` plus the records whose text ends in the first `limit` bytes.
  ///
  /// - Parameter earlier: the size of the output before `buffer`.
  private func render(
    _ batch: RecordBatch, addingTo summary: Summary, limit: Int, after earlier: Int
  ) throws -> Summary {
    printed = []
    if keeper != nil { printed.reserveCapacity(batch.count) }
    var counted = summary
    try batch.forEach { record throws(DistlogError) in
      try writer.write(
        record, of: batch.log.isEmpty ? log : batch.log, isOneOfSeveral: !batch.log.isEmpty,
        to: &buffer)
      guard buffer.count <= limit else { return false }
      counted.records += 1
      counted.bytes += UInt64(record.value.count)
      if keeper != nil { printed.append((record.offset, earlier + buffer.count)) }
      if batch.log.isEmpty { counted.lastOffset = record.offset }
      return !limits.isReached(by: counted)
    }
    if let seen = batch.guard {
      let isWhole: Bool = isBackward || counted.records - summary.records == batch.count
      let end: UInt64 = isWhole ? seen.offset : counted.lastOffset.map { $0 + 1 } ?? 0
      counted.unchangedSince = seen.text(upTo: end)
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
