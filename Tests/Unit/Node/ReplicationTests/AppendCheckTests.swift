import ClusterProtocol
import CommitLog
import LogState
import Raft
import SimulatedDisk
import TestReplicas
import Testing

@testable import Replication

/// Gives one request two causes for a refusal, on each way into a log, and looks which one it gets.
struct AppendCheckTests {
  /// In the order of the checks.
  enum Cause: CaseIterable { case readOnly, tooManyTags, plainName, offset, badJob, notJSON }
  enum Way: CaseIterable { case single, atomic, stream, groupWorker, queueWorker, kafka }

  private static let unchecked: [Way: Set<Cause>] = [
    .groupWorker: [.tooManyTags], .queueWorker: [.tooManyTags],
    .kafka: [.plainName, .tooManyTags, .offset, .notJSON],
  ]

  /// All single causes and pairs. A log cannot be two of topic, indexed log and queue.
  static var combinations: [[Cause]] {
    let all = Cause.allCases
    let pairs = all.indices.flatMap { first in all[(first + 1)...].map { [all[first], $0] } }
    return all.map { [$0] }
      + pairs.filter { !Set($0).isSubset(of: [.plainName, .tooManyTags, .badJob]) }
  }

  @Test(arguments: Way.allCases)
  func `the first cause in the list wins, unless its check is skipped`(_ way: Way) throws {
    for causes in Self.combinations {
      let expected = causes.first { Self.unchecked[way]?.contains($0) != true }
      #expect(try Self.winner(of: causes, on: way) == expected, "\(causes)")
    }
  }

  static func winner(of causes: [Cause], on way: Way) throws -> Cause? {
    switch try failure(of: causes, on: way) {
    case nil: nil
    case .log(.readOnly)?: .readOnly
    case .log(.partitionNeeded)?: .plainName
    case .guarded(let why)? where why.kind == .tooManyTags: .tooManyTags
    case .offsetMismatch?: .offset
    case .log(.queue(_, .badJob))?: .badJob
    case .log(.notJSON)?: .notJSON
    case let other?: throw other
    }
  }

  private static func server(with causes: [Cause]) throws -> Single {
    var server = try Single()
    var settings = LogSettings()
    if causes.contains(.readOnly) { settings.readOnly = 1 }
    if causes.contains(.plainName) { settings.partitions = 2 }
    if causes.contains(.tooManyTags) { settings.index = 1 }
    if causes.contains(.badJob) { settings.queue = QueueSettings() }
    if causes.contains(.notJSON) { settings.contentType = "application/json" }
    let creation = LogRequest("log", .create(settings, ifNotExists: false))
    for (id, command) in [(1, Command.finishUpgrade), (2, .changeLog(creation))] {
      server.carryOut(server.replica.request(command, id: UInt64(id), at: server.now))
    }
    return server
  }

  private static func failure(of causes: [Cause], on way: Way) throws -> LogFailure? {
    var server = try server(with: causes)
    var record = Record(value: Array("no JSON".utf8))
    record.headers = (1...9).map { Record.Header(name: "distlog-tag", value: [48 + $0]) }
    record.headers.append(Record.Header(name: "distlog-delay", value: Array("soon".utf8)))
    var condition = AppendBatch.Condition(expectedOffset: causes.contains(.offset) ? 7 : nil)
    condition.needsOnePartition = true
    let (batch, call) = (AppendBatch(), NotingCall(as: ""))
    defer { withExtendedLifetime(batch) {} }
    batch.isSequenced = way == .kafka
    if way == .stream {
      batch.begin()
      record.withFields { batch.add($0) }
      batch.keep(StreamWrite(), bytes: 1, log: "log", condition: condition, for: call)
    } else {
      batch.add([record], log: "log", isAtomic: way == .atomic, condition: condition, for: call)
    }
    if way == .atomic { batch.add([record], isAtomic: true, for: call) }
    guard way != .groupWorker, way != .queueWorker else {
      var builder = server.replica.entryBuilder(FrameBatch())
      return way == .groupWorker
        ? builder.place([], with: batch.atomicRequests, by: "")
        : builder.refusal(ofOutputs: batch.atomicRequests, by: "", unlimited: [])
    }
    server.carryOut(server.replica.append(batch, at: server.now))
    if case .failed(let failure) = try #require(call.outcomes.first) { return failure }
    return nil
  }
}
