import CommitLog
import Dispatch
import GRPCWire
import ReplicaAccess
import LogAPI
import Replication
import LogOperations
import NIOCore
import Protobuf
import RPC
import Serving
import Synchronization
import Testing

@testable import ReplicaRunner

/// Commands that are queued because the leader already runs the maximum number of them.
@Suite struct CommandQueueTests {
  @Test func `a queued command is rejected if its permission is withdrawn`() async throws {
    let cluster = try await Cluster(1)
    let leader = try await cluster.leader()
    let runner = try #require(leader.runner)
    let channel = try leader.channel()
    // All except AddServer, which contacts the new server first.
    let changes: [LogMethod] = [
      .initProducer, .updateLog, .truncateLog, .promoteServer, .removeServer, .transferLeadership,
      .finishUpgrade,
    ]
    let answers = try await whileBusy(runner) {
      var truncation = TruncateLogRequest()
      truncation.name = "default"
      let answers = changes.map { method in
        let request = method == .truncateLog ? truncation.serialized() : []
        return Task { try await channel.unary(method.path, request, timeout: .seconds(60)) }
      }
      try await untilQueued(changes.count, of: "tester", runner)
      leader.tester.isAllowed.store(false, ordering: .relaxed)
      return answers
    }
    for (method, answer) in zip(changes, answers) {
      do {
        _ = try await answer.value
        Issue.record("\(method) was executed without permission")
      } catch RPCError.status(let status) {
        #expect(status.code == .permissionDenied, "\(method): \(status)")
        #expect(status.errorInfo()?.reason == "ACL_DENIED", "\(method)")
      }
    }
    await channel.close()
    try await cluster.stop()
  }

  @Test func `a queued command ends when its task is cancelled`() async throws {
    let cluster = try await Cluster(1)
    let runner = try #require(try await cluster.leader().runner)
    try await whileBusy(runner) {
      let command = Task { await initProducer("gone", runner) }
      try await untilQueued(1, of: "gone", runner)
      command.cancel()
      #expect(await command.value == .refused(.caller(.cancelled)))
    }
    try await cluster.stop()
  }

  @Test func `each subject has a limited number of queued commands`() async throws {
    let cluster = try await Cluster(1)
    let runner = try #require(try await cluster.leader().runner)
    let limit = PendingRequests.maxQueued
    let commands = try await whileBusy(runner) {
      var commands = (0..<limit).map { _ in Task { await initProducer("many", runner) } }
      try await untilQueued(limit, of: "many", runner)
      #expect(await initProducer("many", runner) == .refused(.caller(.tooMany(limit: limit))))
      commands.append(Task { await initProducer("one", runner) })
      try await untilQueued(1, of: "one", runner)
      return commands
    }
    for command in commands {
      guard case .producer = await command.value else {
        Issue.record("a queued command was not executed")
        break
      }
    }
    try await cluster.stop()
  }
}

private func initProducer(_ subject: String, _ runner: ReplicaRunner) async -> CommandOutcome {
  await runner.request(
    .initProducer(subject: subject, name: ""), by: CallRights(subject: subject) { nil })
}

private func untilQueued(_ count: Int, of subject: String, _ runner: ReplicaRunner) async throws {
  try await eventually("\(subject) has not had \(count) queued commands") {
    let queued = try runner.eventLoop.submit {
      runner.requests.queuedCount(of: subject)
    }.wait()
    return queued == count ? () : nil
  }
}

/// Keeps commands queued while `body` runs: the maximum number of others wait for the thread that
/// removes segments, which is blocked.
private func whileBusy<Value: Sendable>(
  _ runner: ReplicaRunner, _ body: () async throws -> Value
) async throws -> Value {
  let gate = DispatchSemaphore(value: 0)
  runner.maintenanceThread.run { gate.wait() }
  return try await withThrowingTaskGroup(of: Void.self) { group in
    defer { gate.signal() }
    for _ in 0..<PendingRequests.maxRunning {
      group.addTask { _ = await runner.applyLogStart() }
    }
    try await eventually("the maximum number of commands was not running") {
      let begun = try runner.eventLoop.submit { runner.requests.runningCount }.wait()
      return begun == PendingRequests.maxRunning ? () : nil
    }
    return try await body()
  }
}
