internal import JSON
import LogAPI
import Metrics
package import DistlogClient

/// One run of `produce`: reads inputs, splits them into records, sends them in batches, and reports the result. Input
/// and output block the main thread; acknowledgements arrive on the event loop's thread.
@MainActor
package final class ProduceRun {
  private let settings: ProduceSettings
  private let client: DistlogClient
  private let output: OutputSink
  private let notes: Notes
  private let interrupt: Interrupt
  private let bell: Bell
  private let tally: ProduceTally
  private let headers: [UInt8]
  private var pacer: Pacer?
  private var batch: ProduceBatch
  /// When the first record was added to the batch.
  private var batchBegan = ContinuousClock.now
  private var nextNumber: UInt64 = 1
  private let encoding: LineEncoding
  /// Whether the flags make no record a job or an event.
  private let takesSimpleLines: Bool
  /// The value and the key of the current line of JSON.
  private var decoded: OutputBuffer = OutputBuffer(capacity: 0)
  private let defaultKey: [UInt8]
  /// Whether blank lines were left out, so that records and lines have different numbers.
  private var hasSkippedLines: Bool = false
  private var isOutputClosed = false
  /// Whether no batch is sent before the input's end, because a second record must fail the run, or a guard covers all.
  private var awaitsEnd: Bool
  /// Whether a record so far has an id, and whether one has none.
  private var hasIDs: Bool
  private var lacksIDs: Bool = false
  /// Whether batches go as single calls. Streams refuse guards, and ids for an indexed log.
  private var needsCalls: Bool
  private var hasStreamedIDs: Bool = false
  private let began = ContinuousClock.now

  package init(
    _ settings: ProduceSettings, client: DistlogClient, output: OutputSink, notes: Notes,
    interrupt: Interrupt
  ) throws(ProgramFailure) {
    self.settings = settings
    self.client = client
    self.output = output
    self.notes = notes
    self.interrupt = interrupt
    awaitsEnd = settings.job.id != nil || !settings.guards.isEmpty
    needsCalls = awaitsEnd
    hasIDs = settings.hasID
    encoding = LineEncoding(settings.encoding)
    takesSimpleLines = settings.job.isEmpty && !settings.hasID
    defaultKey = settings.key ?? []
    bell = try Bell()
    tally = ProduceTally(keepsAcknowledgements: settings.ackOutput != .none)
    headers = ProduceBatch.encode(settings.headers + settings.job.headers)
    pacer = settings.rate.map { Pacer(perSecond: $0) }
    batch = ProduceBatch(log: settings.log, partitioner: settings.partitioner)
  }

  /// Sends each value as a record. Without values, sends the records of the files, where "-" is standard input.
  package func run(values: [String], files: [String]) async throws {
    let stream = try await client.produceStream(
      maxInFlight: settings.maxInFlight, isIdempotent: settings.isIdempotent && !needsCalls)
    interrupt.handle { [bell] in bell.ring() }
    stream.onFailure { [bell] in bell.ring() }
    var failure: (any Error)?
    do {
      if settings.isTombstone {
        batch.firstNumber = nextNumber
        batch.append(settings.tombstone)
      } else if values.isEmpty {
        try await send(files: files, to: stream)
      } else {
        for value in values where !settings.keySeparator.isEmpty {
          _ = try Array(value.utf8).withUnsafeBytes {
            try KeySplit.refuseQuotedField(in: $0, settings.framing, at: settings.keySeparator)
            return try split($0, at: "\"\(value)\"")
          }
        }
        for value in values where !interrupt.isRaised { try await send(value: value, to: stream) }
      }
      // A part of a guarded write must not be stored.
      awaitsEnd = interrupt.isRaised && !settings.guards.isEmpty
      try await submit(to: stream)
    } catch {
      failure = error
    }
    if interrupt.isRaised, stream.isWaiting {
      notes.warn(
        "interrupted: waiting for acknowledgements; after a second Ctrl-C, the last records may or may not be in the log"
      )
    }
    do {
      try await stream.finish()
    } catch {
      if failure == nil, !needsCalls { failure = error }
    }
    do {
      try printAcknowledgements()
    } catch {
      if failure == nil { failure = error }
    }
    let summary = summary
    if failure == nil, settings.printsResult {
      try output.write(summary.result.text + "\n")
    } else if failure == nil || summary.records > 0 {
      notes.summary(summary)
    }
    if let failure { throw explained(ProgramFailure(reporting: failure)) }
  }

  // MARK: - Input

  private func send(value: String, to stream: ProduceStream) async throws {
    if pacer != nil { try await pace(stream) }
    try Array(value.utf8).withUnsafeBytes { try append($0) }
    if isFull { try await submit(to: stream) }
  }

  private func send(files: [String], to stream: ProduceStream) async throws {
    var splitter = RecordSplitter(settings.framing, limit: recordLimit)
    for file in files.isEmpty ? ["-"] : files {
      let input = try InputSource(opening: file)
      if input.isTerminal { notes.prompt("Type one record per line. Ctrl-D ends the input.") }
      splitter.inputBegins()
      let hasEnded = try await send(input, through: &splitter, to: stream)
      guard hasEnded else { return }
    }
  }

  /// Sends the records of one input. Returns false if Ctrl-C ended the input early.
  private func send(
    _ input: borrowing InputSource, through splitter: inout RecordSplitter, to stream: ProduceStream
  ) async throws -> Bool {
    var isOver = false
    while true {
      while let record = try next(&splitter, input) {
        if pacer != nil { try await pace(stream) }
        if batch.bytes + record.count > ProduceSettings.maxRequestBytes - overhead {
          try await submit(to: stream)
        }
        try append(record, of: input.name, line: splitter.count)
        if isFull { try await submit(to: stream) }
        if interrupt.isRaised { return false }
      }
      if isOver { return true }
      if !batch.isEmpty, lingerLeft <= .zero { try await submit(to: stream) }
      let wait = batch.isEmpty || awaitsEnd ? nil : lingerLeft
      switch try input.read(into: splitter.space(), wait: wait, bell: bell) {
      case .bytes(let count): splitter.filled(count)
      case .end:
        splitter.inputEnded()
        isOver = true
      case .nothing: try await submit(to: stream)
      case .rung: try printAcknowledgements()
      }
      if interrupt.isRaised { return false }
      if !needsCalls, let failure = stream.failure { throw failure }
      showProgress()
    }
  }

  private func next(
    _ splitter: inout RecordSplitter, _ input: borrowing InputSource
  ) throws(ProgramFailure) -> UnsafeRawBufferPointer? {
    while true {
      let record: UnsafeRawBufferPointer?
      do { record = try splitter.next() } catch { throw unreadable(error, input.name) }
      if let record, splitter.count == 1, [.lines, .json].contains(settings.framing),
        record.starts(with: [0xFF, 0xFE]) || record.starts(with: [0xFE, 0xFF]), record.contains(0)
      {
        throw ProgramFailure(
          .localIO, code: .badInput, "\(place(1, of: input.name)): the text is in UTF-16",
          hint: "convert it with `iconv -f UTF-16 -t UTF-8`; to store its bytes, use --frame whole")
      }
      guard let record, !settings.keySeparator.isEmpty else { return record }
      do {
        let text = try KeySplit.text(of: record, settings.framing, isFirst: splitter.count == 1)
        try KeySplit.refuseQuotedField(in: text, settings.framing, at: settings.keySeparator)
        // The separator may be a blank, too.
        let isBlank: Bool = text.allSatisfy {
          ($0 == 0x20 || $0 == 0x09) && $0 != settings.keySeparator.first
        }
        if !isBlank || settings.key != nil { return text }
        hasSkippedLines = true
      } catch var failure {
        failure.message = "\(place(splitter.count, of: input.name)): \(failure.message)"
        throw failure
      }
    }
  }

  /// Throws if the record lacks the separator of `--key-sep`, unless there is a key for such records.
  private func split(
    _ record: UnsafeRawBufferPointer, at place: @autoclosure () -> String
  ) throws(ProgramFailure) -> (key: UnsafeRawBufferPointer?, value: UnsafeRawBufferPointer) {
    let parts = KeySplit.split(record, at: settings.keySeparator)
    guard parts.key == nil, !settings.keySeparator.isEmpty, settings.key == nil else {
      return parts
    }
    let separator: String = JSONText.quoted(String(decoding: settings.keySeparator, as: UTF8.self))
    throw ProgramFailure(
      .localIO, code: .badInput, "\(place()) lacks the key separator \(separator)",
      hint: "check --key-sep; --key KEY gives such records a key, and --key '' none")
  }

  // MARK: - Batches

  private var isFull: Bool {
    batch.count >= settings.maxRecords || batch.bytes >= ProduceSettings.batchBytes
  }

  private var lingerLeft: Duration { settings.linger - (ContinuousClock.now - batchBegan) }

  private func append(
    _ record: UnsafeRawBufferPointer, of name: String = "", line: Int = 0
  ) throws(ProgramFailure) {
    guard settings.job.id == nil || nextNumber == 1 else {
      throw .usage(
        "--id names one job or event, but there are several records",
        hint:
          "use --frame whole for one record of several lines, or --frame json with an \"id\" in each line"
      )
    }
    if awaitsEnd, batch.count >= ProduceBatch.maxRecords || batch.bytes > ProduceBatch.maxBytes {
      throw .usage("a guarded write is one request, of at most 10,000 records and 4 MiB")
    }
    if batch.isEmpty {
      if !settings.job.isEmpty { batch.requireQueue() }
      batchBegan = .now
      batch.firstNumber = nextNumber
    }
    if settings.framing == .json, !name.isEmpty {
      if !appendIfSimple(record) { try appendJSON(record, of: name, line) }
    } else {
      let (key, value) = try split(record, at: place(line, of: name))
      if let key {
        batch.append(value: value, key: key, timestamp: settings.timestamp, headers: headers)
      } else {
        defaultKey.withUnsafeBytes {
          batch.append(value: value, key: $0, timestamp: settings.timestamp, headers: headers)
        }
      }
    }
    nextNumber += 1
  }

  /// Returns false, and appends nothing, unless the text is a `SimpleRecordLine`.
  private func appendIfSimple(_ text: UnsafeRawBufferPointer) -> Bool {
    guard takesSimpleLines, let line = SimpleRecordLine(text),
      let implied = encoding.implied(by: line)
    else { return false }
    return line.withRecord(implying: implied, in: &decoded) { record in
      defaultKey.withUnsafeBytes { defaultKey in
        batch.append(
          value: record.value, key: record.key.isEmpty ? defaultKey : record.key,
          timestamp: record.timestamp == 0 ? settings.timestamp : record.timestamp, headers: headers
        )
      }
      lacksIDs = true
    }
  }

  private func appendJSON(
    _ text: UnsafeRawBufferPointer, of name: String, _ line: Int
  ) throws(ProgramFailure) {
    do {
      var record = try RecordJSON.read(
        text, job: settings.job, log: settings.log, encoding: encoding)
      if record.key.isEmpty, !record.hasEmptyKey { record.key = defaultKey }
      if record.timestamp == 0 { record.timestamp = settings.timestamp }
      record.headers += settings.headers
      if record.eventID == nil { lacksIDs = true } else { hasIDs = true }
      batch.append(record)
    } catch {
      throw ProgramFailure(
        error.isUsage ? .usage : .localIO, code: .badInput,
        "line \(line) of \(name): \(error.reason)",
        hint: error.hint
          ?? #"each line is an object like {"key":"ada","id":"e1","value":{"paid":7}}, or like {"key":"aw==","value":"dg=="} in base64"#
      )
    }
  }

  private func submit(to stream: ProduceStream) async throws {
    guard !batch.isEmpty, !awaitsEnd else { return }
    let full = batch
    let size = min(full.bytes + 4096, ProduceSettings.batchBytes + (16 << 10))
    batch = ProduceBatch(log: settings.log, partitioner: settings.partitioner, capacity: size)
    if needsCalls {
      try await call(with: full)
    } else if hasIDs, !hasStreamedIDs {
      try await submitFirstIDs(full, to: stream)
    } else {
      setConditions(of: full)
      let handedOver = ContinuousClock.now
      let ringsBell = settings.ackOutput != .none
      try await stream.submit(full) { [tally, bell] result in
        tally.completed(full, result, after: .now - handedOver)
        if ringsBell { bell.ring() }
      }
    }
    try printAcknowledgements()
    showProgress()
  }

  /// Waits for the outcome of the first batch with ids. A queue takes it. An indexed log refuses it, which ends the stream; this
  /// batch and all later ones then go as single calls. Asking what the log is would need the right `describe`.
  private func submitFirstIDs(_ batch: ProduceBatch, to stream: ProduceStream) async throws {
    setConditions(of: batch)
    let sent: ContinuousClock.Instant = .now
    let result: Result<Acknowledgement, DistlogError> = await withCheckedContinuation { outcome in
      stream.enqueue(batch) { outcome.resume(returning: $0) }
    }
    if case .failure(let error) = result,
      error.reason == .notAQueue || error.reason == .invalidArgument
    {
      // Only the stream's end shows whether an earlier batch has failed.
      try? await stream.finish()
      needsCalls = tally.counts.failed == nil
      if needsCalls { return try await call(with: batch) }
    }
    tally.completed(batch, result, after: .now - sent)
    _ = try result.get()
    hasStreamedIDs = true
  }

  private func setConditions(of batch: ProduceBatch) {
    batch.expectedOffset = settings.expectedOffset.map { $0 + batch.firstNumber - 1 }
    batch.guards = settings.guards
  }

  /// Sends a batch as a single call.
  ///
  /// An indexed log judges a request as a whole: new ids beside existing ones are a conflict, one id twice is invalid, and a
  /// duplicate includes its records without ids. Without a guard, only chance has put the records together. Such a batch is
  /// therefore split, until each record has the outcome that it would have alone.
  private func call(with batch: ProduceBatch) async throws {
    setConditions(of: batch)
    let maySplit: Bool = settings.guards.isEmpty && batch.count > 1
    let sent: ContinuousClock.Instant = .now
    do throws(DistlogError) {
      let written: Acknowledgement = try await client.write(
        batch, isIdempotent: settings.isIdempotent)
      guard maySplit, written.idsExist, lacksIDs else {
        return tally.completed(batch, .success(written), after: .now - sent)
      }
    } catch {
      guard maySplit, error.reason == .conflict || error.metadata["term"] == "id" else {
        tally.completed(batch, .failure(error), after: .now - sent)
        throw error
      }
    }
    for half in try batch.halves(partitioner: settings.partitioner) { try await call(with: half) }
  }

  private func pace(_ stream: ProduceStream) async throws {
    while let wait = pacer?.wait(at: .now) {
      // Send the batch if waiting for the next record would delay it longer than `--linger` allows.
      if !batch.isEmpty, wait > lingerLeft { try await submit(to: stream) }
      try printAcknowledgements()
      guard (try? await Task.sleep(for: min(wait, .milliseconds(100)))) != nil,
        !interrupt.isRaised
      else { return }
    }
    pacer?.sent()
  }

  // MARK: - Output

  private func printAcknowledgements() throws {
    guard settings.ackOutput != .none else { return }
    let acknowledgements = tally.takeAcknowledgements()
    guard !acknowledgements.isEmpty, !isOutputClosed else { return }
    var text = OutputBuffer()
    for acknowledgement in acknowledgements {
      AckText.write(acknowledgement, settings.ackOutput, to: &text)
    }
    do {
      try text.withUnsafeBytes { try output.write($0) }
    } catch OutputSink.Failure.readerGone {
      // Exit code 0 says that the whole input is in the log, so the run must not end here.
      isOutputClosed = true
      notes.warn("the output was closed: writing the rest without printing acknowledgements")
    }
  }

  private func showProgress() {
    let counts = tally.counts
    notes.progress(records: counts.records, bytes: counts.bytes)
  }

  private var summary: Summary {
    let counts = tally.counts
    var summary = Summary()
    summary.records = counts.records
    summary.bytes = counts.bytes
    summary.duplicates = counts.duplicates
    summary.elapsed = .now - began
    if counts.latency.count > 0 { summary.latency99 = .nanoseconds(counts.latency.quantile(0.99)) }
    summary.firstOffset = counts.firstOffset
    summary.lastOffset = counts.lastOffset
    return summary
  }
}

// MARK: - Failures

extension ProduceRun {
  /// Upper bound for the size of a request with one record, without the record's value.
  private var overhead: Int {
    defaultKey.count + headers.count + settings.log.utf8.count + 2 * ProduceBatch.overheadBytes
  }

  private var recordLimit: Int {
    // A JSON line may be twice as long as its record, because of base64 and member names.
    (settings.framing == .json ? 2 : 1) * ProduceSettings.maxRequestBytes - overhead
  }

  private var unit: String { settings.framing == .lines && !hasSkippedLines ? "line" : "record" }

  private func place(_ number: Int, of name: String) -> String {
    "\(settings.framing == .lines ? "line" : "record") \(number) of \(name)"
  }

  private func unreadable(_ error: SplitError, _ name: String) -> ProgramFailure {
    switch error {
    case .tooLong(let number, let size, let limit):
      var failure = ProgramFailure(
        .failure, code: .messageTooLarge,
        "\(place(number, of: name)) has at least \(DecimalText.grouped(size)) bytes; the maximum in a"
          + " request is \(DecimalText.grouped(limit))",
        hint: "check that --frame \(settings.framing.rawValue) fits this input; servers accept"
          + " records up to logs.maxRecordBytes, by default 1 MiB")
      failure.metadata = ["number": "\(number)", "size": "\(size)", "limit": "\(limit)"]
      return failure
    case .truncated(let number, let missing):
      return ProgramFailure(
        .localIO, code: .badInput,
        "\(name) ends inside record \(number): \(DecimalText.grouped(missing)) bytes are missing",
        hint: "check that the input is complete and in the format of --frame length")
    }
  }

  /// Adds to the error message which records failed and which are in the log.
  private func explained(_ failure: ProgramFailure) -> ProgramFailure {
    let counts = tally.counts
    var failure = counts.failed.map { ProgramFailure($0.error) } ?? failure
    if let failed = counts.failed {
      let first = failed.batch.firstNumber
      let last = first + UInt64(failed.batch.count) - 1
      if failed.error.code == "INVALID_ARGUMENT" || failed.error.metadata["term"] == "id" {
        failure.message = subject(failed.batch, failed.error, first, last) + failure.message
      }
      if failed.error.isOutcomeUnknown {
        failure.hint = "check the end of the log before you send the records again"
      } else if failed.error.reason == .offsetOutOfRange {
        failure.hint = "`consume --key-filter KEY` reports the guard for --unchanged-since"
      }
    }
    // Remove "nothing was written" from the server's text: `outcome` says which records are in the log.
    failure.message.replace(": nothing was written", with: "")
    failure.message += "; " + AckText.outcome(counts, unit: unit)
    failure.hint?.replace("nothing was written; ", with: "")
    failure.metadata["acknowledged"] = "\(counts.records)"
    failure.metadata["lastOffset"] = counts.lastOffset.map { "\($0)" }
    return failure
  }

  private func subject(
    _ batch: ProduceBatch, _ error: DistlogError, _ first: UInt64, _ last: UInt64
  ) -> String {
    if error.reason == .recordTooLarge, let limit = error.metadata["limit"].flatMap({ Int($0) }),
      let record = batch.firstRecord(over: limit)
    {
      return "\(unit) \(record.number) (\(DecimalText.grouped(record.size)) bytes): "
    }
    return first == last ? "\(unit) \(first): " : "\(unit)s \(first) to \(last): "
  }
}
