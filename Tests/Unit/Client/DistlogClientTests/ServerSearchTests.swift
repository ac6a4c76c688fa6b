import Testing

@testable import DistlogClient

/// Tests which error is reported if no server can be used.
@Suite struct ServerSearchTests {
  private static let expired = DistlogError(
    .server, code: "UNAUTHENTICATED", reason: "TOKEN_EXPIRED", "the access token has expired")

  private static func down(_ host: String) -> DistlogError {
    DistlogError(
      .unreachable, code: "UNAVAILABLE", reason: "UNREACHABLE", "nothing listens at \(host)")
  }

  @Test func `an error that all servers return is reported once`() {
    #expect(DistlogError.combining([Self.expired, Self.expired, Self.expired]) == Self.expired)
    #expect(DistlogError.combining([]) == nil)
  }

  @Test func `different errors are reported together, with the reason of a server that answered`() {
    let mixed = DistlogError.combining([Self.down("a"), Self.expired, Self.expired])
    #expect(mixed?.reason == "TOKEN_EXPIRED")
    #expect(
      mixed?.message
        == "no server can be used: nothing listens at a; the access token has expired")
    let silent = DistlogError.combining([Self.down("a"), Self.down("b")])
    #expect(silent?.message == "no server answered: nothing listens at a; nothing listens at b")
  }

  @Test(arguments: [true, false])
  func `a search says whether it ended before all servers had answered`(hangs: Bool) async throws {
    let servers = [ServerAddress(host: "a"), ServerAddress(host: "b")]
    let limit = ContinuousClock.now + (hangs ? .seconds(1) : .seconds(60))
    let search = await ServerSearch.run(servers, before: limit) { server in
      if hangs, server.host == "b" { try? await Task.sleep(for: .seconds(600)) }
      return .failure(Self.down(server.host))
    }
    #expect(search.isTimeUp == hangs)
    #expect(search.failures == [Self.down("a")] + (hangs ? [] : [Self.down("b")]))
  }
}
