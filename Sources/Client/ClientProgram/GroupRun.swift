package import DistlogClient
internal import JSON
import LogAPI

/// One run of `consume --group`: prints a member's records, or passes each to a command. Cancelling its task ends it cleanly.
@MainActor
package final class GroupRun {
  /// Linux refuses a variable of more than 128 KiB.
  private nonisolated static let maxKeyBytes = 64 << 10

  private let member: GroupMember
  private let limits: ConsumeRun.Limits
  private let notes: Notes
  private let began = ContinuousClock.now
  private var summary = Summary()
  private var buffer = OutputBuffer(capacity: 512 << 10)
  /// What has made this program stop the member.
  private var failure: (any Error)?

  package init(_ member: GroupMember, limits: ConsumeRun.Limits, notes: Notes) {
    self.member = member
    self.limits = limits
    self.notes = notes
    if limits.isReached(by: summary) { member.stop() }
  }

  package nonisolated static func warning(for event: GroupMember.Event) -> String {
    switch event {
    case .recordFailed(let log, let offset, let attempt, let error):
      "offset \(offset) of \(log), attempt \(attempt): \(error)"
    case .recordsLost(let log, let count, _):
      "skipped records of \(log.isEmpty ? "some logs" : log) that were already deleted"
        + (count > 0 ? ": \(DecimalText.grouped(count))" : "")
    case .sessionLost: "the session has ended; joining again, and uncommitted records come again"
    case .retrying(let error), .outputRefused(let error): "\(error.message); trying again"
    }
  }

  /// A record counts as handled when all of its text is written.
  package func print(with writer: RecordWriter, namesLogs: Bool, to output: OutputSink) async throws
  {
    try await summarizing {
      let worker = try member.singleWorker()
      while let turn = try await worker.nextTurn() {
        let before = summary.records
        var written = 0
        do {
          let whole = try render(turn, writer, namesLogs, limit: .max)
          try buffer.withUnsafeBytes { try output.write($0, written: &written) }
          advance(to: whole)
        } catch {
          // Format the records again, to count only those that were written completely.
          summary = (try? render(turn, writer, namesLogs, limit: written)) ?? summary
          stop(after: error)
        }
        worker.endTurn(handled: Int(summary.records - before))
      }
      if output.isReaderGone, summary.records > 0 {
        notes.warn("the output was closed, and the group has passed what was left in the pipe")
      }
    }
  }

  /// A record counts as handled when its command exits with 0.
  package func execute(_ command: String, concurrency: Int) async throws {
    try await summarizing {
      try await member.run(concurrency: concurrency) { [self] work in
        let value = work.record.value
        do {
          try await RecordCommand(text: command).run(
            input: value, variables: Self.variables(of: work))
        } catch {
          // After `--exec cat | head`, every command would fail.
          let isOutputClosed = OutputSink.standardOutput.isReaderGone
          if error is ProgramFailure || isOutputClosed {
            await stop(after: isOutputClosed ? ProgramFailure.output(.readerGone) : error)
            // In a cancelled task, an error does not count against the record.
            withUnsafeCurrentTask { $0?.cancel() }
          }
          throw error
        }
        await count(bytes: value.count)
      }
    }
  }

  private nonisolated static func variables(of work: GroupWork) -> [String: String] {
    let key = work.record.key
    let text =
      key.contains(0) || key.count > maxKeyBytes ? nil : String(validating: key, as: UTF8.self)
    return [
      "RECORD_LOG": work.log, "RECORD_OFFSET": "\(work.record.offset)", "RECORD_KEY": text ?? "",
      "RECORD_ATTEMPT": "\(work.attempt)", "RECORD_SLOT": "\(work.slot)",
      "RECORD_EPOCH": "\(work.epoch)",
    ]
  }

  private func count(bytes: Int) {
    summary.records += 1
    summary.bytes += UInt64(bytes)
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
    if failure == nil || summary.records > 0 { notes.summary(summary) }
    if let failure { throw failure }
  }

  /// Formats a turn into `buffer`. Returns `summary` plus the records whose text ends in the first `limit` bytes.
  private func render(_ turn: GroupTurn, _ writer: RecordWriter, _ namesLogs: Bool, limit: Int)
    throws -> Summary
  {
    buffer.removeAll()
    var counted = summary
    try turn.forEach { record, log throws(DistlogError) in
      try writer.write(record, of: log, isOneOfSeveral: namesLogs, to: &buffer)
      guard buffer.count <= limit else { return false }
      counted.records += 1
      counted.bytes += UInt64(record.value.count)
      return !limits.isReached(by: counted)
    }
    return counted
  }
}
