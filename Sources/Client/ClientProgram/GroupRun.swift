package import DistlogClient
internal import JSON
import LogAPI

/// One run of `consume --group`: prints a member's records, or passes each to a command. Cancelling its task ends it cleanly.
@MainActor
package final class GroupRun {
  private let member: GroupMember
  private let limits: ConsumeRun.Limits
  private let notes: Notes
  private let began = ContinuousClock.now
  private var summary = Summary()
  private var buffer = OutputBuffer(capacity: 512 << 10)
  /// Where the text of each record in `buffer` ends.
  private var ends: [Int] = []
  /// What has made this program stop the member.
  private var failure: (any Error)?

  package init(_ member: GroupMember, limits: ConsumeRun.Limits, notes: Notes) {
    self.member = member
    self.limits = limits
    self.notes = notes
    if limits.isReached(by: summary) { member.stop() }
  }

  /// A record counts as handled when the reader of the output has read all of its text.
  package func print(with writer: RecordWriter, namesLogs: Bool, to output: OutputSink) async throws
  {
    try await summarizing {
      let turns: GroupTurns = try GroupTurns(member)
      var reader: OutputReader = OutputReader(output)
      while let turn = try await turns.next() {
        let (before, start): (UInt64, Int) = (summary.records, reader.bytesWritten)
        var whole: Summary?
        do {
          whole = try render(turn, writer, namesLogs, limit: .max)
          try buffer.withUnsafeBytes { try reader.write($0) }
        } catch {
          stop(after: error)
        }
        var reported: Int = 0
        reader.waitUntilRead { bytes in
          let read: Int = ends[reported...].prefix { $0 <= bytes - start }.endIndex
          turns.report(turn, handled: exchange(&reported, with: read)..<read)
        }
        if let whole, failure == nil, reader.bytesRead == reader.bytesWritten {
          advance(to: whole)
        } else {
          // Format the records again, to count only those that were read completely.
          let limit: Int = reader.bytesRead - start
          summary = (try? render(turn, writer, namesLogs, limit: limit)) ?? summary
          member.stop()
        }
        turns.end(turn, handled: reported..<max(reported, Int(summary.records - before)))
      }
    }
  }

  /// A record counts as handled when its command exits with 0.
  package func execute(_ text: String, concurrency: Int) async throws {
    let command: RecordCommand = prepare(text, concurrency)
    try await summarizing {
      try await member.run(concurrency: concurrency) { [self] work in
        try await command.run(for: work)
        await count([work])
      }
    }
  }

  /// Passes batches to the command, each as `print` would write it.
  package func execute(
    _ text: String, concurrency: Int, batchSize: Int, with writer: RecordWriter, namesLogs: Bool
  ) async throws {
    let command: RecordCommand = prepare(text, concurrency)
    try await summarizing {
      try await member.runBatches(maxRecords: batchSize, concurrency: concurrency) { [self] batch in
        guard let records = batch[0].batch else { return }
        var input: OutputBuffer = OutputBuffer()
        try records.forEach { record, log throws(DistlogError) in
          try writer.write(record, of: log, isOneOfSeveral: namesLogs, to: &input)
          return true
        }
        try await command.run(for: batch, input: input.withUnsafeBytes { Array($0) })
        await count(batch)
      }
    }
  }

  private func prepare(_ text: String, _ concurrency: Int) -> RecordCommand {
    RecordCommand(text, concurrency: concurrency, notes: notes) { [self] in stop(after: $0) }
  }

  private func count(_ batch: [GroupWork]) {
    summary.records += UInt64(batch.count)
    for work in batch { summary.bytes += UInt64(work.record.value.count) }
    if limits.isReached(by: summary) { member.stop() }
  }

  private func advance(to next: Summary) {
    summary = next
    notes.progress(records: summary.records, bytes: summary.bytes)
    if limits.isReached(by: summary) { member.stop() }
  }

  private func stop(after error: any Error) {
    failure = failure ?? error
    member.stop()
  }

  private func summarizing(_ body: () async throws -> Void) async throws {
    do {
      try await body()
    } catch {
      if !Task.isCancelled || (error as? DistlogError)?.code != "CANCELLED" { failure = error }
    }
    summary.elapsed = .now - began
    summary.lostRecords = member.lostRecords
    summary.deadLetters = member.deadLetters
    if failure == nil || summary.records > 0 { notes.summary(summary) }
    if summary.deadLetters > 0,
      failure.map({ ProgramFailure(reporting: $0).exitCode == .success }) ?? true
    {
      throw ProgramFailure(
        .failure, code: .deadLetters,
        "\(RecordsText.count(summary.deadLetters)) went to the dead-letter log",
        hint: await member.redriveHint())
    }
    // The text of a denial is rewritten, which loses the record's name.
    if let error = failure as? DistlogError, AccessDenial(error) != nil,
      let log = error.metadata["record_log"], let offset = error.metadata["record_offset"]
    {
      throw ProgramFailure(error).naming(offset: offset, of: log)
    }
    if let failure { throw failure }
  }

  /// Formats a turn into `buffer`. Returns `summary` plus the records whose text ends in the first `limit` bytes.
  private func render(_ turn: GroupTurn, _ writer: RecordWriter, _ namesLogs: Bool, limit: Int)
    throws -> Summary
  {
    buffer.removeAll()
    ends.removeAll(keepingCapacity: true)
    var counted = summary
    try turn.forEach { record, log throws(DistlogError) in
      try writer.write(record, of: log, isOneOfSeveral: namesLogs, to: &buffer)
      guard buffer.count <= limit else { return false }
      ends.append(buffer.count)
      counted.records += 1
      counted.bytes += UInt64(record.value.count)
      return !limits.isReached(by: counted)
    }
    return counted
  }
}

extension ProgramFailure {
  func naming(offset: String, of log: String) -> ProgramFailure {
    var failure: ProgramFailure = self
    failure.message += ", at offset \(offset) of \"\(log)\""
    failure.metadata.merge(["record_log": log, "record_offset": offset]) { $1 }
    return failure
  }
}
