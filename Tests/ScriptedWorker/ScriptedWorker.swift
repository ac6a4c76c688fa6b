import DistlogClient
import Foundation
import Synchronization

/// A worker whose handler asks a test what to do. Tests/Python/scriptedworkers.py describes the lines that they exchange.
@main
final class ScriptedWorker: Sendable {
  private struct Setup: Decodable {
    let server: String, ca: String, cert: String, key: String
    let group: String, logs: [String], batch: Int?
  }

  private struct Output: Decodable {
    let log: String, value: String, key: String?, partitioner: String?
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
    var options: GroupMember.Options = .init()
    options.onEvent = { say(["note": $0.warning]) }
    do {
      try await ScriptedWorker().run(client.group(setup.group, logs: setup.logs, options), setup)
      say(["end": [String: String]()])
    } catch {
      say(["end": error.metadata.merging(["reason": error.reason, "text": error.message]) { $1 }])
    }
  }

  private func run(_ member: GroupMember, _ setup: Setup) async throws(DistlogError) {
    Thread.detachNewThread { self.listen(member) }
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
        if let seconds = outcome.retryAfter { work.retry(after: .seconds(seconds)) }
        if let text = outcome.reject { work.reject(Failure(description: text)) }
        if let text = outcome.error { work.fail(Failure(description: text)) }
      }
    }
  }

  private func listen(_ member: GroupMember) {
    while let line = readLine(),
      let answer = try? JSONDecoder().decode(Answer.self, from: Data(line.utf8))
    {
      if let call = answer.call {
        answers.withLock { $0[call] }.yield(answer.results ?? [])
      } else {
        member.stop()
      }
    }
    exit(1)
  }

  /// Ignores cancellation, as a handler that hangs does.
  private func ask(_ batch: [GroupWork]) async -> [Outcome] {
    let (stream, continuation) = AsyncStream.makeStream(of: [Outcome].self)
    let call: Int = answers.withLock { answers in
      answers.append(continuation)
      return answers.count - 1
    }
    Self.say(["call": call, "records": batch.map(Self.fields)])
    return await Task { await stream.first { _ in true } ?? [] }.value
  }

  private static func fields(of work: GroupWork) -> [String: Any] {
    func text(_ bytes: [UInt8]) -> String { String(decoding: bytes, as: UTF8.self) }
    return [
      "log": work.log, "offset": work.record.offset, "key": text(work.record.key),
      "value": text(work.record.value), "seconds": work.record.timestamp / 1_000_000_000,
      "headers": work.record.headers.map { [$0.name, text($0.value)] },
      "slot": work.slot, "epoch": work.epoch, "attempt": work.attempt,
    ]
  }

  private static func produce(_ outcome: Outcome, in work: GroupWork) {
    for output in outcome.outputs ?? [] {
      let record: Record = .init(output.value, key: output.key ?? "")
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
