import DistlogClient
import Testing

extension RealServerTests {
  private static func indexed(_ logs: String..., on server: RealServer) async throws
    -> DistlogClient
  {
    let client: DistlogClient = try server.client()
    var options: LogOptions = LogOptions()
    options.isIndexed = true
    for log in logs { try await client.createLog(log, options) }
    return client
  }

  private static func reason(_ call: () async throws -> Void) async -> String? {
    await #expect(throws: DistlogError.self) { try await call() }?.reason
  }

  @Test func `a history's guard holds until one of its keys or tags changes`() async throws {
    let server = try await RealServer()
    let client = try await Self.indexed("accounts", on: server)
    let new = try await client.history(keys: ["alice"], in: "accounts")
    #expect(new.records.isEmpty)
    try await client.produce([Record("1", key: "bob").asEvent(tags: ["vip"])], to: "accounts")
    try await client.produce([Record("2", key: "alice")], to: "accounts", guards: [new.guard])
    let conflict = await #expect(throws: DistlogError.self) {
      try await client.produce([Record("3", key: "alice")], to: "accounts", guards: [new.guard])
    }
    #expect(conflict?.reason == "CONFLICT")
    #expect(conflict?.metadata["offset"] == "1")
    #expect(conflict?.isOutcomeUnknown == false)
    let both = try await client.history(keys: ["alice"], tags: ["vip"], in: "accounts")
    #expect(both.records.map(\.tags) == [["vip"], []])
    let written = try await client.produce(
      [Record("3", key: "alice")], to: "accounts", guards: [both.guard])
    #expect(written.recordOffsets == [2])
    #expect(!written.isDuplicate)
    let last = try await client.history(keys: ["alice"], in: "accounts", isBackward: true, limit: 1)
    #expect(last.records.map(\.offset) == [2])
    #expect(last.guard.offset == 3)
    try await client.deleteLog("accounts")
    try await client.createLog("accounts")
    func write() async throws {
      try await client.produce([Record("4")], to: "accounts", guards: [last.guard])
    }
    #expect(await Self.reason(write) == "NOT_INDEXED")
    var options = LogOptions()
    options.isIndexed = true
    try await client.updateLog("accounts", options)
    #expect(await Self.reason(write) == "GUARD_STALE")
    withExtendedLifetime(server) {}
  }

  @Test func `keys are erased as text or as bytes`() async throws {
    let server = try await RealServer()
    let client = try await Self.indexed("people", on: server)
    try await client.produce(["alice", "bob", "eve"].map { Record($0, key: $0) }, to: "people")
    #expect(try await client.erase("people", keys: ["alice"]).logs == ["people": 1])
    #expect(try await client.erase("people", binaryKeys: [Array("bob".utf8)]).records == 1)
    let left = try await client.history(keys: ["alice", "bob", "eve"], in: "people")
    #expect(left.records.map(\.offset) == [2])
    await #expect(throws: DistlogError.self) { try await client.awaitErasure(0) }
    withExtendedLifetime(server) {}
  }

  @Test func `an erasure that leaves records throws, after it has erased the others`() async throws
  {
    let server = try await RealServer()
    let client = try await Self.indexed("people", on: server)
    for log in ["people", "default"] {
      try await client.produce([Record("-", key: "ada")], to: log)
    }
    let preview = try await client.erase("*", keys: ["bob", "ada"], dryRun: true)
    #expect(preview.matches == [0, 2] && preview.skipped == ["default"])
    #expect(
      await Self.reason { _ = try await client.erase("*", keys: ["ada"]) } == "ERASURE_INCOMPLETE")
    #expect(try await client.history(keys: ["ada"], in: "people").records.isEmpty)
    await #expect(throws: DistlogError.self) {
      try await client.erase("people", keys: ["ada"], tags: ["Address"])
    }
    withExtendedLifetime(server) {}
  }

  @Test func `a duplicate by ids has its offsets, and uses no sequence number`() async throws {
    let server = try await RealServer()
    let client = try await Self.indexed("one", "two", on: server)
    let events = ["a", "b", "c"].map { Record($0, key: $0).asEvent(id: $0) }
    let isNew = [Guard(unchangedSince: 0)]
    try await client.produce(events, to: "one", guards: isNew)
    let again = try await client.produce([events[2], events[0]], to: "one", guards: isNew)
    #expect(again.isDuplicate)
    #expect(again.recordOffsets == [2, 0])
    let whole = [
      Append([Record("d", key: "d").asEvent(id: "d")], to: "one", guards: isNew),
      Append([Record("e", key: "e"), Record("f")], to: "two", guards: isNew),
    ]
    #expect(try await client.produceAll(whole).map(\.recordOffsets) == [[3], [0, 1]])
    #expect(try await client.produceAll(whole).map(\.recordOffsets) == [[3], [0, 1]])
    let half = [Append([Record("g")], to: "one"), whole[1]]
    #expect(await Self.reason { try await client.produceAll(half) } == "CONFLICT")
    #expect(
      try await client.produce([Record("h", key: "h")], to: "one", guards: isNew).offsets == 4...4)
    #expect(await Self.reason { try await client.produce(events) } == "NOT_A_QUEUE")
    #expect(await Self.reason { try await client.producer().send(events[0]) } == "INVALID_ARGUMENT")
    withExtendedLifetime(server) {}
  }

  @Test func `tasks that race for one key each write once`() async throws {
    let server = try await RealServer()
    let client = try await Self.indexed("race", on: server)
    try await withThrowingTaskGroup(of: Void.self) { tasks in
      for _ in 0..<8 {
        tasks.addTask {
          while true {
            let history = try await client.history(keys: ["k"], in: "race")
            let next = Record("\(history.records.count)", key: "k")
            do {
              try await client.produce([next], to: "race", guards: [history.guard])
              return
            } catch let error as DistlogError where error.reason == "CONFLICT" {}
          }
        }
      }
      try await tasks.waitForAll()
    }
    let values = try await client.history(keys: ["k"], in: "race").records.map(\.value)
    #expect(values == (0..<8).map { Array("\($0)".utf8) })
    withExtendedLifetime(server) {}
  }

  @Test func `a followed history has a guard from its start, and ends at its limit`() async throws {
    let server = try await RealServer()
    let client = try await Self.indexed("live", on: server)
    var options = ConsumeOptions()
    (options.log, options.tags, options.wantsGuard, options.limit) = ("live", [[116]], true, 1)
    var batches = client.consume(options).batches.makeAsyncIterator()
    #expect(try await batches.next(isolation: #isolation)?.guard?.offset == 0)
    let event = Record("v").asEvent(tags: ["t"])
    try await client.produce([Record("other"), event, event], to: "live")
    let batch = try await batches.next(isolation: #isolation)
    #expect(try batch?.records().map(\.offset) == [1])
    #expect(batch?.guard?.offset == 2)
    #expect(try await batches.next(isolation: #isolation) == nil)
    withExtendedLifetime(server) {}
  }
}
