import ClusterProtocol
import GroupOperations
import LocalServer
import LogAPI
import LogOperations
import Protobuf
import Testing

struct GroupOperationsTests {
  private func join(_ name: String, logs: String = "default") -> JoinGroupRequest {
    var (request, config) = (JoinGroupRequest(), GroupConfig())
    (config.logs, config.sessionMs) = ([logs], 300_000)
    (request.group, request.memberName, request.config) = ("g", name, config)
    return request
  }

  @Test func `a heartbeat waits for the next generation`() async throws {
    let server = try await TestServer(features: groupFeatures)
    let groups = server.core.groups
    let first: GroupAssignment = try await server.run(.joinGroup, join("a")).decoded()
    var beat = HeartbeatGroupRequest()
    (beat.group, beat.memberID) = ("g", first.memberID)
    (beat.generation, beat.waitMs) = (first.generation, 100_000)
    let pending = try await groups.heartbeat(beat.serialized(), by: TestServer.root)
    let next: GroupAssignment = try await server.result { done in
      _ = pending.deliver(on: server.loop.eventLoop, to: done)
      Task { _ = try? await server.run(.joinGroup, join("b")) }
    }
    #expect(next.generation > first.generation)
    try await server.stop()
  }

  @Test func `a follower forwards a commit without parsing its appends`() async throws {
    let server = try await TestServer(features: groupFeatures)
    try await server.run(.joinGroup, join("a"))
    var commit = CommitGroupRequest()
    commit.group = "g"
    let malformedAppend: [UInt8] = [0x22, 1, 0xFF]
    let request = malformedAppend + commit.serialized()
    server.group.role.leader = { .success($0.request) }
    #expect(
      try await server.core.dispatcher.run(.commitGroup, serialized: request, by: TestServer.root)
        .bytes == request)
    try await server.stop()
  }

  @Test(arguments: ["default", "deals"])
  func `a group cannot hold a log whose cursors are denied`(log: String) async throws {
    let server = try await TestServer(features: groupFeatures)
    try await server.create(log)
    let permits: @Sendable (String, String?) -> Bool = { $0 != "cursor" || $1 != log }
    let callers = [log, "\(log.prefix(3))*"].map { denied in
      Requester(
        "ann", permits: permits,
        rules: SubjectRules(
          permits: { permits($1, $2) }, denials: { _, _ in [denied] }, subjects: { ["ann"] }))
    }
    for caller in callers + [Requester("ann", permits: permits)] {
      #expect(
        await reason { try await server.run(.joinGroup, join("a", logs: "d*"), by: caller) }
          == "ACL_DENIED")
    }
    try await server.stop()
  }
}
