import GRPCWire
import LogAPI
import Protobuf
import RPC
import Testing

import enum CommitLog.FeatureLevel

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
    let lists = RPCMethod(path: LogMethod.listLogs.path, shape: .unary) { _ in Ending(.ok) }
    try await ScriptedServer.with([getServers, lists]) { client in
      client.resolver.newFields.read {
        $0 = [
          NewField("prefixes", in: ["ListLogs"], at: [1]),
          NewField("limits", in: ["ConsumeStream"], at: [32]),
        ]
      }
      _ = try await client.logs()
      let call = await #expect(throws: DistlogError.self) { try await client.logs(prefix: "a") }
      #expect(call?.description == "FEATURE_LEVEL: the cluster needs feature level 12 for prefixes")
      let read = await #expect(throws: DistlogError.self) {
        var options = ConsumeOptions()
        options.limit = 1
        for try await _ in client.consume(options) {}
      }
      #expect(read?.description == "FEATURE_LEVEL: the cluster needs feature level 12 for limits")
      level.read { $0 = 12 }
      _ = try await client.logs(prefix: "a")
      let asked: Int = questions.read { $0 }
      _ = try await client.logs(prefix: "a")
      #expect(questions.read { $0 } == asked)
    }
  }

  @Test func `a new field is found inside a message, and only in its method`() {
    let field = NewField("zones", in: ["SetSchedule"], at: [2, 3])
    func isSet(zone: String, to method: String) -> Bool {
      var (request, schedule) = (SetScheduleRequest(), Schedule())
      (schedule.name, schedule.zone) = ("nightly", zone)
      (request.schedule, request.dryRun) = (schedule, true)
      return field.isSet(in: request.serialized(), to: "/log.v1.Queues/" + method)
    }
    #expect(isSet(zone: "UTC", to: "SetSchedule"))
    #expect(!isSet(zone: "", to: "SetSchedule"))
    #expect(!isSet(zone: "UTC", to: "RunSchedule"))
  }

  @Test func `the client guards the newest feature level`() {
    #expect(NewField.level == FeatureLevel.current)
  }

  @Test func `a cluster that is starting is not taken for one of a lower level`() async throws {
    let getServers = RPCMethod(path: LogMethod.getServers.path, shape: .unary) { _ in
      var (list, alone) = (GetServersResponse(), Server())
      alone.isLeader = true
      list.servers = [alone]
      return Ending(.ok, after: list.serialized())
    }
    try await ScriptedServer.with([getServers]) { client in
      client.resolver.newFields.read { $0 = [NewField("erasures", in: ["Erase"], at: [])] }
      let error = await #expect(throws: DistlogError.self) {
        try await client.resolver.admit([], to: LogMethod.erase.path, before: .now + .seconds(50))
      }
      #expect(error?.reason == "NO_LEADER")
    }
  }
}
