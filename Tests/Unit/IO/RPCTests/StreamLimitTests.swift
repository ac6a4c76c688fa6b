import GRPCWire
import NIOCore
import RPC
import Testing

/// Tests calls over the server's limit of concurrent streams.
@Suite(.timeLimit(.minutes(1))) struct StreamLimitTests {
  /// Ample for any machine. Without a timeout, a call that is forgotten would wait forever.
  private static let timeout = Duration.seconds(20)

  private func call(_ text: String, on channel: RPCChannel) -> Task<[UInt8], any Error> {
    Task { try await channel.unary("/a/B", Array(text.utf8), timeout: Self.timeout) }
  }

  @Test func `calls that wait for a stream start in order when streams become free`() async throws {
    let server = try await RawServer(maxStreams: 1)
    let channel = server.channel()
    let first = call("first", on: channel)
    await server.seen.wait(for: "request first")
    // These calls start one after the other on the event loop, so they wait in this order.
    let ended = SeenEvents()
    try await channel.eventLoop.submit {
      for text in ["second", "third"] {
        let call = channel.start("/a/B", timeout: Self.timeout, handler: Noting(text, ended))
        Array(text.utf8).withUnsafeBytes { call.send($0) }
        call.halfClose()
      }
    }.get()
    try await server.answer(1)
    #expect(try await first.value == [1])
    await server.seen.wait(for: "request second")
    try await server.answer(2)
    await ended.wait(for: "second")
    await server.seen.wait(for: "request third")
    try await server.answer(3)
    await ended.wait(for: "third")
    #expect(server.seen.all == ["request first", "request second", "request third"])
    await channel.close()
    try await server.stop()
  }

  @Test func `waiting calls start when the server raises its limit of streams`() async throws {
    let server = try await RawServer(maxStreams: 1)
    let channel = server.channel()
    let first = call("first", on: channel)
    await server.seen.wait(for: "request first")
    let second = call("second", on: channel)
    // Waits for the turn of the event loop in which the second call starts.
    try await channel.eventLoop.submit {}.get()
    try await server.allow(2)
    await server.seen.wait(for: "request second")
    try await server.answer(2)
    #expect(try await second.value == [2])
    try await server.answer(1)
    #expect(try await first.value == [1])
    await channel.close()
    try await server.stop()
  }

  @Test func `a call that waits for a stream ends at its deadline`() async throws {
    let server = try await RawServer(maxStreams: 1)
    let channel = server.channel()
    let first = call("first", on: channel)
    await server.seen.wait(for: "request first")
    let error = await #expect(throws: RPCError.self) {
      try await channel.unary("/a/B", [1], timeout: .milliseconds(20))
    }
    #expect(error == .limit(Status(.deadlineExceeded, "the deadline passed")))
    try await server.answer(1)
    #expect(try await first.value == [1])
    await channel.close()
    try await server.stop()
  }
}

/// Records its name when its call ends.
private final class Noting: ClientCallHandler {
  private let name: String
  private let seen: SeenEvents

  init(_ name: String, _ seen: SeenEvents) {
    self.name = name
    self.seen = seen
  }

  func receive(_ message: UnsafeRawBufferPointer, on call: ClientCall) {}
  func readyToSend(on call: ClientCall) {}
  func ended(_ status: Status, trailers: Metadata, on call: ClientCall) { seen.note(name) }
}
