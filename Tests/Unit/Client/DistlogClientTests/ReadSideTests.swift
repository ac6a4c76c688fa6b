import DistlogClient
import Testing

extension RealServerTests {
  private static func accounts(on server: RealServer) async throws -> DistlogClient {
    let client = try server.client()
    var options = LogOptions()
    options.isIndexed = true
    try await client.createLog("accounts", options)
    return client
  }

  @Test func `a history goes on after a saved guard until its own records are erased`() async throws
  {
    let server = try await RealServer()
    let client = try await Self.accounts(on: server)
    try await client.produce(
      [
        Record("1", key: "ada").asEvent(tags: ["paid"]), Record("2", key: "ada"),
        Record("3", key: "bob"),
      ],
      to: "accounts")
    let narrowed = try await client.history(keys: ["ada"], withTags: ["paid"], in: "accounts")
    #expect(narrowed.records.map(\.offset) == [0])
    let saved = try #require(Guard(text: narrowed.guard.text))
    #expect(saved == narrowed.guard)
    _ = try await client.erase("accounts", keys: ["bob"])
    try await client.produce(
      [Record("4", key: "ada").asEvent(tags: ["paid"]), Record("5", key: "ada")], to: "accounts")
    let later = try await client.history(in: "accounts", after: saved)
    #expect(later.records.map(\.offset) == [3])
    #expect(try await client.history(in: "accounts", after: later.guard).records.isEmpty)
    #expect(try await client.erase("accounts", keys: ["ada"], withTags: ["paid"]).records == 2)
    let stale = await #expect(throws: DistlogError.self) {
      try await client.history(in: "accounts", after: later.guard)
    }
    #expect(stale?.reason == "GUARD_STALE")
  }

  @Test func `commands that race are each carried out once`() async throws {
    let server = try await RealServer()
    let client = try await Self.accounts(on: server)
    let duplicates = try await withThrowingTaskGroup { group in
      for number in 0..<12 {
        group.addTask {
          try await client.execute(keys: ["ada"], in: "accounts", id: "c\(number / 2)") {
            [Record("\($0.records.count)"), Record("\($0.records.count + 1)")]
          }
        }
      }
      return try await group.reduce(0) { $0 + ($1.isDuplicate ? 1 : 0) }
    }
    let stored = try await client.history(keys: ["ada"], in: "accounts").records
    #expect(duplicates == 6)
    #expect(stored.map(\.value) == (0..<12).map { Array("\($0)".utf8) })
    #expect(stored[1].eventID == stored[0].eventID.map { $0 + "#event-2" })
    var calls = 0
    let overtaken = await #expect(throws: DistlogError.self) {
      try await client.execute(keys: ["ada"], in: "accounts", attempts: 2) { _ in
        calls += 1
        try await client.produce([Record("rival", key: "ada")], to: "accounts")
        return [Record("late")]
      }
    }
    #expect(overtaken?.reason == "CONFLICT")
    #expect(calls == 2)
  }

  @Test func `a filtered worker's output is stored once, and a writer can wait for it`()
    async throws
  {
    let server = try await RealServer()
    let client = try await Self.accounts(on: server)
    try await client.produce(
      [Record("other"), Record("opened", key: "ada").asEvent(tags: ["opened"])], to: "accounts")
    var options = GroupMember.Options()
    (options.group.tagFilter, options.follows) = (["opened"], false)
    for _ in 0..<2 {
      try await client.group("bonuses", logs: ["accounts"], options).run { work in
        work.produce(
          Record("bonus", key: "ada").asEvent(id: "b\(work.record.offset)"), to: "accounts")
      }
      try await client.awaitOffset(1, group: "bonuses")
      _ = try await client.resetGroup("bonuses", to: .earliest)
      let late = await #expect(throws: DistlogError.self) {
        try await client.awaitOffset(1, group: "bonuses", timeout: .zero)
      }
      #expect(late?.reason == "DEADLINE_EXCEEDED")
    }
    #expect(
      try await client.history(keys: ["ada"], in: "accounts").records.map(\.eventID) == [nil, "b1"])
  }
}
