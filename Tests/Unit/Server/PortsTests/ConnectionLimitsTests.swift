import Settings
import Testing

@testable import Ports

@Suite struct ConnectionLimitsTests {
  private func room(_ wanted: Int, limit: Int, segments: Int) throws -> [Int] {
    let room = try ConnectionLimits(wanted: wanted, limit: limit, segments: segments)
    return [room.connections, room.spare]
  }

  @Test func `a high limit of open files allows all configured connections`() throws {
    #expect(try room(10_000, limit: 65_536, segments: 100) == [10_000, 256])
  }

  @Test func `with a low limit of open files, segments and a reserve come before connections`()
    throws
  {
    #expect(try room(10_000, limit: 1024, segments: 10) == [876, 64])
    #expect(try room(10_000, limit: 1024, segments: 440) == [16, 64])
  }

  @Test func `handshakes get the open files that are left, and none beyond the limit`() throws {
    #expect(try room(70, limit: 200, segments: 1) == [70, 64])
    #expect(try room(60, limit: 200, segments: 1) == [60, 74])
  }

  @Test func `a limit of open files that is too low is rejected with the limit to set`() throws {
    let error = #expect(throws: ConfigurationError.self) {
      _ = try ConnectionLimits(wanted: 10_000, limit: 1024, segments: 441)
    }
    let text = try #require(error).description
    #expect(text.contains("1024") && text.contains("raise it to 11010"), "\(text)")
  }

  @Test func `a server configured for few connections needs only a low limit`() throws {
    #expect(try room(2, limit: 132, segments: 1) == [2, 64])
  }
}
