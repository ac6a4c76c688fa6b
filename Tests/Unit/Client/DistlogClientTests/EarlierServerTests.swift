import GRPCWire
import LogAPI
import Protobuf
import RPC
import Testing

@testable import DistlogClient

@Suite struct EarlierServerTests {
  @Test func `a server that is too old is named, and gets no request`() async throws {
    let writes: Monitor<Int> = Monitor(0)
    let methods: [RPCMethod] = [
      RPCMethod(path: "/log.v1.Logs/ListErasures", shape: .unary) { _ in
        Ending(Status(reason: .unimplemented, "unknown method"))
      },
      RPCMethod(path: "/log.v1.Log/Produce", shape: .unary) { _ in
        writes.read { $0 += 1 }
        return Ending(.ok, after: [])
      },
    ]
    let error = await #expect(throws: DistlogError.self) {
      try await ScriptedServer.with(methods) { try await $0.produce([Record("a")]) }
    }
    #expect(error?.message.contains("runs a version before 2.0") == true)
    #expect(writes.read { $0 } == 0)
  }

  @Test func `a new field is refused until the level has risen, and then costs no call`()
    async throws
  {
    let (level, questions): (Monitor<UInt32>, Monitor<Int>) = (Monitor(11), Monitor(0))
    let getServers = RPCMethod(path: "/log.v1.Log/GetServers", shape: .unary) { _ in
      var (list, alone) = (GetServersResponse(), Server())
      alone.isLeader = true
      (list.servers, list.featureLevel) = ([alone], level.read { $0 })
      questions.read { $0 += 1 }
      return Ending(.ok, after: list.serialized())
    }
    let fields: [NewField] = [NewField("zones", in: ["SetSchedule"], at: [2, 3])]
    try await ScriptedServer.with([getServers]) { client in
      func admit(zone: String, to method: String = "SetSchedule") async throws {
        var (request, schedule) = (SetScheduleRequest(), Schedule())
        (schedule.name, schedule.zone) = ("nightly", zone)
        (request.schedule, request.dryRun) = (schedule, true)
        try await client.seeds.admit(
          request.serialized(), to: "/log.v1.Queues/" + method, before: .now + .seconds(50),
          fields: fields)
      }
      try await admit(zone: "")
      try await admit(zone: "UTC", to: "RunSchedule")
      #expect(questions.read { $0 } == 0)
      let error = await #expect(throws: DistlogError.self) { try await admit(zone: "UTC") }
      #expect(error?.description == "FEATURE_LEVEL: the cluster needs feature level 12 for zones")
      level.read { $0 = 12 }
      try await admit(zone: "UTC")
      let asked: Int = questions.read { $0 }
      try await admit(zone: "UTC")
      #expect(questions.read { $0 } == asked)
    }
  }

  @Test func `a cluster that is starting is not taken for one of a lower level`() async throws {
    let getServers = RPCMethod(path: LogMethod.getServers.path, shape: .unary) { _ in
      var (list, alone) = (GetServersResponse(), Server())
      alone.isLeader = true
      list.servers = [alone]
      return Ending(.ok, after: list.serialized())
    }
    try await ScriptedServer.with([getServers]) { client in
      let error = await #expect(throws: DistlogError.self) {
        try await client.seeds.admit(
          [], to: LogMethod.erase.path, before: .now + .seconds(50),
          fields: [NewField("erasures", in: ["Erase"], at: [])])
      }
      #expect(error?.reason == "NO_LEADER")
    }
  }
}
