import DistlogClient
import Testing

extension RealServerTests {
  @Test func `latest returns a key's last record until a tombstone deletes it`() async throws {
    let server = try await RealServer()
    let client = try server.client()
    var options = LogOptions()
    (options.compacts, options.compactAfter, options.partitions) = (true, .zero, 2)
    let log = try await client.createLog("prices", options)
    #expect(log.compacts)
    #expect(log.compactAfter == .zero)
    try await client.produce([.init("3", key: "tea"), .init("4", key: "tea")], to: "prices@1")
    let found = try await client.latest(key: "tea", in: "prices")
    #expect(found?.offset == 1)
    #expect(found?.partition == 1)
    try await client.produce([.tombstone(key: "tea")], to: "prices@1")
    #expect(try await client.latest(key: "tea", in: "prices") == nil)
    withExtendedLifetime(server) {}
  }
}
