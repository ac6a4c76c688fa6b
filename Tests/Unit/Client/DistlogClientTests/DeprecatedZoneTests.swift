import Testing

@testable import DistlogClient

struct DeprecatedZoneTests {
  @available(*, deprecated)
  @Test func `the zone of a server is empty until it is set`() {
    var server = ServerList.Server(
      id: "a", address: "a:1", isLeader: true, isLearner: false, isReachable: true)
    #expect(server.zone == "")
    server.zone = "west"
    #expect(server.zone == "west")
  }
}
