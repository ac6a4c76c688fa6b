import DistlogClient
import Foundation
import Synchronization

/// A worker whose handler asks a test what to do. Tests/Harness/harness/workers/scriptedworkers.py describes the lines that they exchange.
@main
final class ScriptedWorker: Sendable {
  private struct Setup: Decodable {
    let server: String, ca: String, cert: String, key: String
    /// Without `logs`, `group` names a queue.
    let group: String, logs: [String]?, batch: Int?
    let directed: DirectedWorker?
  }

  private struct Output: Decodable {
    let log: String, value: String, key: String?, partitioner: String?, id: String?, delay: Double?
  }

  private struct Outcome: Decodable {
    let outputs: [Output]?, error: String?, retryAfter: Double?, reject: String?
  }

  private struct Answer: Decodable {
    let call: Int?, results: [Outcome]?
  }

  private struct Failure: Error, CustomStringConvertible {
    let description: String
  }

  /// By the number of the handler's call.
  private let answers: Mutex<[AsyncStream<[Outcome]>.Continuation]> = .init([])

  static func main() async throws {
    let setup: Setup = try JSONDecoder().decode(
      Setup.self, from: Data(CommandLine.arguments[1].utf8))
    var configuration: ClientConfiguration = .init(
      servers: [try ServerAddress(setup.server)],
      tls: .init(ca: setup.ca, certificate: setup.cert, key: setup.key))
    configuration.timeout = .seconds(3600)
    configuration.onWarning = { say(["note": $0]) }
    let client: DistlogClient = try .init(configuration)
    do {
      if let directed = setup.directed {
        try await directed.run(client, queue: setup.group)
      } else if let logs = setup.logs {
        var options: GroupMember.Options = .init()
        options.lost = .skip
        options.onEvent = { say(["note": $0.warning]) }
        try await ScriptedWorker().run(client.group(setup.group, logs: logs, options), setup)
      } else {
        var options: QueueWorker.Options = .init()
        options.onEvent = { say(["note": "\($0)"]) }
        try await ScriptedWorker().run(client.queue(setup.group, options), setup)
      }
      say(["end": [String: String]()])
    } catch {
      say(["end": error.metadata.merging(["reason": error.reason, "text": error.message]) { $1 }])
    }
  }

  private func run(_ member: GroupMember, _ setup: Setup) async throws(DistlogError) {
    Thread.detachNewThread { self.listen(stop: member.stop) }
    guard let size = setup.batch else {
      return try await member.run { work in
        guard let outcome = await self.ask([work]).first else { return }
        Self.produce(outcome, in: work)
        if let seconds = outcome.retryAfter { throw RetryAfter(.seconds(seconds)) }
        if let text = outcome.reject { throw NeverRetry(Failure(description: text)) }
        if let text = outcome.error { throw Failure(description: text) }
      }
    }
    try await member.runBatches(maxRecords: size) { batch in
      for (work, outcome) in zip(batch, await self.ask(batch)) {
        Self.produce(outcome, in: work)
        Self.fail(outcome, work)
      }
    }
  }

  /// A single result for a batch of several is thrown.
  private func run(_ worker: QueueWorker, _ setup: Setup) async throws(DistlogError) {
    Thread.detachNewThread { self.listen(stop: worker.stop) }
    try await worker.runBatches(maxJobs: setup.batch ?? 1, maxAbandoned: 0) { jobs in
      let outcomes: [Outcome] = await self.ask(jobs)
      for (job, outcome) in zip(jobs, outcomes) {
        Self.produce(outcome, in: job)
        if let text = outcome.error, outcomes.count == 1 { throw Failure(description: text) }
        Self.fail(outcome, job)
      }
    }
  }

  private func listen(stop: () -> Void) {
    while let line = readLine(),
      let answer = try? JSONDecoder().decode(Answer.self, from: Data(line.utf8))
    {
      if let call = answer.call {
        answers.withLock { $0[call] }.yield(answer.results ?? [])
      } else {
        stop()
      }
    }
    exit(1)
  }

  /// Ignores cancellation, as a handler that hangs does.
  private func ask(_ batch: [some Work]) async -> [Outcome] {
    let (stream, continuation) = AsyncStream.makeStream(of: [Outcome].self)
    let call: Int = answers.withLock { answers in
      answers.append(continuation)
      return answers.count - 1
    }
    Self.say(["call": call, "records": batch.map { Self.fields(of: $0) }])
    return await Task { await stream.first { _ in true } ?? [] }.value
  }

  private static func fields(of work: some Work) -> [String: Any] {
    func text(_ bytes: [UInt8]) -> String { String(decoding: bytes, as: UTF8.self) }
    return [
      "log": work.log, "offset": work.record.offset, "key": text(work.record.key),
      "value": text(work.record.value), "seconds": work.record.timestamp / 1_000_000_000,
      "headers": work.record.headers.map { [$0.name, text($0.value)] },
      "attempt": work.attempt,
    ].merging((work as? GroupWork).map { ["slot": $0.slot, "epoch": $0.epoch] } ?? [:]) { $1 }
  }

  private static func fail(_ outcome: Outcome, _ work: some Work) {
    if let seconds = outcome.retryAfter { work.retry(after: .seconds(seconds)) }
    if let text = outcome.reject { work.reject(Failure(description: text)) }
    if let text = outcome.error { work.fail(Failure(description: text)) }
  }

  private static func produce(_ outcome: Outcome, in work: some Work) {
    for output in outcome.outputs ?? [] {
      var record: Record = .init(output.value, key: output.key ?? "")
      if output.id != nil || output.delay != nil {
        record = record.asJob(id: output.id, delay: output.delay.map { .seconds($0) })
      }
      if let name = output.partitioner {
        work.produce(record, to: output.log, partitioner: name == "crc32" ? .crc32 : .murmur2)
      } else {
        work.produce(record, to: output.log)
      }
    }
  }

  private static let output: Mutex<FileHandle> = .init(.standardOutput)

  private static func say(_ fields: [String: Any]) {
    guard let line = try? JSONSerialization.data(withJSONObject: fields) else { exit(1) }
    output.withLock { $0.write(line + [UInt8(ascii: "\n")]) }
  }
}

private protocol Work: Sendable {
  var record: Record { get }
  var log: String { get }
  var attempt: Int { get }

  func produce(_ output: Record, to log: String)
  func produce(_ output: Record, to topic: String, partitioner: Partitioner)
  func retry(after delay: Duration)
  func reject(_ error: any Error)
  func fail(_ error: any Error)
}

extension GroupWork: Work {}
extension QueueWork: Work {}
