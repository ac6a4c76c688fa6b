import ClusterProtocol
import LocalServer
import LogAPI
import LogOperations
import Protobuf
import Testing

struct LogCommandsTests {
  private func commit(_ name: String, of log: String, at offset: UInt64 = 0) -> CommitCursorRequest
  {
    var request = CommitCursorRequest()
    (request.log, request.name, request.nextOffset) = (log, name, offset)
    return request
  }

  @Test(arguments: ["default", "orders"])
  func `truncation and cursors work alike in all logs`(log: String) async throws {
    let server = try await TestServer()
    try await server.create(log)
    try await server.append(["a", "b", "c"], to: log)
    var truncate = TruncateLogRequest()
    (truncate.name, truncate.beforeOffset) = (log, 4)
    #expect(await reason { try await server.run(.truncateLog, truncate) } == "OFFSET_OUT_OF_RANGE")
    truncate.beforeOffset = 2
    #expect(try await (server.run(.truncateLog, truncate).decoded() as LogInfo).startOffset == 2)
    let cursor: CursorInfo = try await server.run(.commitCursor, commit("c", of: log, at: 1))
      .decoded()
    #expect((cursor.log, cursor.lag, cursor.lost) == (log, 1, 1))
    #expect(
      await reason { try await server.run(.commitCursor, commit("c", of: log)) } == "CURSOR_REWIND")
    try await server.stop()
  }

  @Test func `a follower forwards the bytes of a request and of its response unchanged`()
    async throws
  {
    let server = try await TestServer()
    let unknownField: [UInt8] = [0x80, 0x7D, 1]
    let request = unknownField + commit("c", of: "").serialized()
    server.group.role.leader = { call in
      #expect((call.method, call.subject) == (LogMethod.commitCursor.path, "root"))
      return .success(call.request)
    }
    #expect(
      try await server.core.dispatcher.run(.commitCursor, serialized: request, by: TestServer.root)
        .bytes == request)
    let direct = Requester("root", mayForward: false) { _, _ in true }
    #expect(
      await reason {
        try await server.core.dispatcher.run(.commitCursor, serialized: request, by: direct)
      }
        == "NO_LEADER")
    try await server.stop()
  }

  @Test func `the leader runs a follower's command under its own rules`() async throws {
    let (leader, follower) = (try await TestServer(), try await TestServer())
    let rules = SubjectRules(permits: { $2 != "secret" }, denials: { _, _ in [] }, subjects: { [] })
    follower.group.role.leader = { call in
      do throws(OperationError) {
        return .success(try await leader.core.dispatcher.run(call, rules: rules))
      } catch {
        return .failure(error.report)
      }
    }
    try await follower.create("orders")
    #expect(
      try await (follower.run(.commitCursor, commit("c", of: "orders")).decoded() as CursorInfo)
        .name == "c")
    try await leader.append(["a", "b"])
    var truncate = TruncateLogRequest()
    (truncate.name, truncate.beforeOffset) = ("default", 1)
    #expect(
      try await (follower.run(.truncateLog, truncate).decoded() as LogInfo).startOffset == 1,
      "the follower's own end is stale")
    #expect(await reason { try await follower.create("secret") } == "ACL_DENIED")
    #expect(await reason { try leader.core.log(named: "secret") } == "LOG_NOT_FOUND")
    for server in [leader, follower] { try await server.stop() }
  }

  @Test func `making a log expire needs the right to delete it`() async throws {
    let server = try await TestServer()
    try await server.create("orders")
    var (update, config) = (UpdateLogRequest(), LogConfig())
    config.expireIdleMs = 3_600_000
    (update.name, update.config) = ("orders", config)
    let limited = Requester("ann") { action, _ in action == "configure" }
    #expect(await reason { try await server.run(.updateLog, update, by: limited) } == "ACL_DENIED")
    let info: LogInfo = try await server.run(.updateLog, update).decoded()
    #expect(info.config?.expireIdleMs == 3_600_000)
    try await server.stop()
  }

  @Test func `the cursors of all permitted logs are listed in pages, by log and name`() async throws
  {
    let server = try await TestServer()
    let names = (100..<450).map { "c\($0)" }
    for log in ["z", "secret", "default", "a"] {
      try await server.create(log)
      try await withThrowingDiscardingTaskGroup { tasks in
        for name in names {
          tasks.addTask {
            try await server.run(
              .commitCursor, commit(name, of: log), by: Requester(name) { _, _ in true })
          }
        }
      }
    }
    var request = ListCursorsRequest(log: "*", prefix: "", after: "")
    let first = try await server.core.cursors.list(request) { $0 != "secret" }
    let last = try #require(first.cursors.last)
    (request.afterLog, request.after) = (last.log, last.name)
    let second = try await server.core.cursors.list(request) { $0 != "secret" }
    #expect([first.more, second.more] == [true, false])
    let expected = ["a", "default", "z"].flatMap { log in names.map { [log, $0] } }
    #expect((first.cursors + second.cursors).map { [$0.log, $0.name] } == expected)
    request = ListCursorsRequest(log: "de*", prefix: "c449", after: "")
    #expect(
      try await server.core.cursors.list(request) { _ in true }.cursors.map(\.log) == ["default"])
    try await server.stop()
  }
}
