import GRPCWire
import HTTP2
import NIOCore
import NIOEmbedded
import Testing

@testable import RPC

/// Tests how connections share the time of their event loop.
struct LoopTurnTests {
  /// Maximum size of a chunk, whose last frame may exceed the limit.
  private static let chunkBytes = ServerLoop.turnBytes + HTTP2Settings().maxFrameSize

  /// The clock of the loop.
  private final class Clock: @unchecked Sendable {  // used by one test
    var now = NIODeadline.uptimeNanoseconds(1)
    /// The first byte of each message that `work` got.
    var done: [UInt8] = []
    var doneAtEnd: [Int] = []

    func work(on message: UInt8) {
      now = now + LoopTurns.inputTime
      done.append(message)
    }
  }

  private let clock = Clock()
  private let eventLoop = EmbeddedEventLoop()
  private let loop: ServerLoop

  init() {
    let methods = [
      RPCMethod(path: "/test.Bulk/Stream", shape: .serverStreaming) { _ in Flood() },
      RPCMethod(path: "/test.Bulk/Echo", shape: .unary) { _ in Echo() },
      RPCMethod(path: "/test.Bulk/Slow", shape: .unary) { [clock] _ in Slow(clock) },
      RPCMethod(path: "/test.Bulk/SlowStream", shape: .bidirectional) { [clock] _ in
        SlowStream(clock)
      },
      RPCMethod(path: "/test.Bulk/SlowStart", shape: .unary) { [clock] _ in
        clock.work(on: 0)
        return Echo()
      },
    ]
    var configuration = RPCServerConfiguration(host: "", port: 0, tls: nil)
    configuration.isPeer = { $0.remoteAddress == "a server" }
    loop = ServerLoop(
      eventLoop, configuration,
      ServiceRouter(methods, maxMessageBytes: 1 << 20), ConnectionLimit(100, spare: 64),
      MemoryBudget(limit: 1 << 30))
    loop.turns.clock = { [clock] in clock.now }
  }

  @Test(arguments: [1, 3, 20])
  func `in each turn of the event loop, readers get a few chunks, in equal shares`(readers: Int)
    throws
  {
    let clients = try (0..<readers).map { _ in try Client(loop) }
    for client in clients { try client.ask("/test.Bulk/Stream") }
    var sums = try clients.map { try $0.takeBytes() }
    for _ in 0..<50 {
      loop.turns.takeTurn()
      let parts = try clients.map { try $0.takeBytes() }
      #expect((1...(readers == 1 ? 10 : 2) * Self.chunkBytes).contains(parts.reduce(0, +)))
      sums = zip(sums, parts).map(+)
    }
    let spread = (sums.max() ?? 0) - (sums.min() ?? 0)
    #expect(spread <= 2 * Self.chunkBytes)
  }

  @Test func `a short response does not wait for long ones on other connections`() throws {
    let clients = try (0..<20).map { _ in try Client(loop) }
    for client in clients { try client.ask("/test.Bulk/Stream") }
    let other = try Client(loop)
    _ = try other.takeBytes()
    for _ in 0..<10 {
      loop.turns.takeTurn()
      eventLoop.run()
      try other.ask("/test.Bulk/Echo")
      #expect(try other.takeBytes() > 0)
    }
  }

  @Test
  func `requests from clients wait if the event loop is busy, but not those from other servers`()
    throws
  {
    let (slow, server) = (try Client(loop), try Client(loop, "a server"))
    let others = try (0..<3).map { _ in try Client(loop) }
    for client in others + [server] { #expect(try client.takeBytes() > 0) }
    eventLoop.run()

    try slow.ask("/test.Bulk/Slow")
    for client in others { try client.ask("/test.Bulk/Echo") }
    try server.ask("/test.Bulk/Echo")
    #expect(try server.takeBytes() > 0)
    #expect(try others.map { try $0.takeBytes() } == [0, 0, 0])

    // The loop polls its sockets. The connection that came first has its turn, and new
    // input waits behind the others.
    eventLoop.run()
    try slow.ask("/test.Bulk/Slow")
    loop.turns.takeTurn()
    #expect(try others[0].takeBytes() > 0)
    for client in others.dropFirst() {
      // It may have had its turn together with the previous one.
      eventLoop.run()
      loop.turns.takeTurn()
      #expect(try client.takeBytes() > 0)
    }
  }

  @Test func `a connection that waits for its turn keeps its requests in order`() throws {
    let (slow, other) = (try Client(loop), try Client(loop))
    try slow.ask("/test.Bulk/Slow")
    _ = try other.takeBytes()
    for _ in 0..<5 { try other.ask("/test.Bulk/Echo") }
    #expect(try other.takeBytes() == 0)
    eventLoop.run()
    // New input must not overtake earlier input that still waits: HTTP/2 would end the connection.
    try other.ask("/test.Bulk/Echo")
    for _ in 0..<6 {
      loop.turns.takeTurn()
      eventLoop.run()
      _ = try other.takeBytes()
    }
    #expect(other.answers == 6)
  }

  @Test func `a caller's reads and writes take turns, and both keep their order`() {
    var done: [String] = []
    let work = { [clock] (name: String) in
      done.append(name)
      clock.now = clock.now + LoopTurns.inputTime
    }
    for number in 0..<3 { loop.turns.run(for: "a", at: "/Consume") { work("read \(number)") } }
    for number in 0..<2 { loop.turns.run(for: "a", at: "/Produce") { work("write \(number)") } }
    #expect(done == ["read 0"])
    for count in 2...5 {
      eventLoop.run()
      loop.turns.takeTurn()
      #expect(done.count == count)
    }
    #expect(done == ["read 0", "read 1", "write 0", "read 2", "write 1"])
  }

  @Test func `work of timers that are due one after another waits for a poll`() {
    var done: [Int] = []
    for number in 0..<100 {
      loop.turns.run(for: "a") { done.append(number) }
      eventLoop.run()
    }
    #expect(done.count == LoopTurns.maxRenewals)
    loop.turns.takeTurn()
    #expect(done == Array(0..<100))
    #expect(loop.turns.mayRunNow)
  }

  /// Runs turns. Returns the most work that one of them has done, or the read before them.
  private func mostWorkOfOneTurn() -> Int {
    var most = clock.done.count
    for _ in 0..<100 {
      let before = clock.done.count
      eventLoop.run()
      loop.turns.takeTurn()
      most = max(most, clock.done.count - before)
    }
    return most
  }

  @Test func `large requests that end in one read are spread over turns`() throws {
    let client = try Client(loop)
    let streams = try (0..<7).map { _ in try client.open("/test.Bulk/SlowStream") }
    try client.send()
    _ = try client.takeBytes()
    for (number, stream) in streams.enumerated() {
      client.write([0, 0, 1, 0, 0] + [UInt8](repeating: UInt8(number), count: 0xFFFF), on: stream)
    }
    try client.send()
    for stream in streams { client.write([0], on: stream, ends: true) }
    try client.send()
    #expect(mostWorkOfOneTurn() <= 2)
    #expect(clock.done.sorted() == [0, 1, 2, 3, 4, 5, 6])
    _ = try client.takeBytes()
    #expect(client.answers == 7)
  }

  @Test(arguments: [false, true])
  func `the messages of one read are spread over turns, and their end comes last`(isBroken: Bool)
    throws
  {
    let client = try Client(loop)
    let values = (0..<2_000).map { UInt8(truncatingIfNeeded: $0) }
    var bytes: [UInt8] = values.flatMap { [0, 0, 0, 0, 1, $0] }
    if isBroken { bytes += [9, 0, 0, 0, 0] }
    client.write(bytes, on: try client.open("/test.Bulk/SlowStream"), ends: true)
    try client.send()
    #expect(mostWorkOfOneTurn() <= 128)
    #expect(clock.done == values)
    #expect(clock.doneAtEnd == [2_000])
  }

  @Test func `the calls that one read starts are spread over turns`() throws {
    let client = try Client(loop)
    for _ in 0..<100 {
      client.write([0, 0, 0, 0, 1, 7], on: try client.open("/test.Bulk/SlowStart"), ends: true)
    }
    try client.send()
    #expect(mostWorkOfOneTurn() <= 32)
    _ = try client.takeBytes()
    #expect(client.answers == 100)
  }

  /// As `Slow`, for each message of a stream.
  private final class SlowStream: ServerCallHandler {
    private let clock: Clock

    init(_ clock: Clock) { self.clock = clock }

    func receive(_ message: UnsafeRawBufferPointer, on call: ServerCall) {
      clock.work(on: message[0])
    }

    func receiveEnd(on call: ServerCall) { receiveFailed(.ok, on: call) }

    func receiveFailed(_ status: Status, on call: ServerCall) {
      clock.doneAtEnd.append(clock.done.count)
      call.finish(status)
    }
  }

  /// Takes as long as the loop may process input without polling.
  private final class Slow: ServerCallHandler {
    private let clock: Clock

    init(_ clock: Clock) { self.clock = clock }

    func receive(_ message: UnsafeRawBufferPointer, on call: ServerCall) {
      clock.now = clock.now + LoopTurns.inputTime
      call.finish()
    }
  }

  /// Sends up to 100 MiB, as fast as the connection allows.
  private final class Flood: ServerCallHandler {
    private let message = [UInt8](repeating: 7, count: 32 << 10)
    private var left = 3200

    func receive(_ message: UnsafeRawBufferPointer, on call: ServerCall) { readyToSend(on: call) }

    func readyToSend(on call: ServerCall) {
      left -= 1
      if left > 0 { message.withUnsafeBytes { call.send($0) } } else { call.finish() }
    }
  }

  private final class Echo: ServerCallHandler {
    func receive(_ message: UnsafeRawBufferPointer, on call: ServerCall) {
      call.send(message)
      call.finish()
    }
  }

  /// A client that accepts everything at once.
  private final class Client: HTTP2SessionDelegate {
    private let channel: EmbeddedChannel
    private let session: HTTP2Session
    /// Number of calls that ended without an error.
    private(set) var answers = 0

    init(_ loop: ServerLoop, _ name: String = "a reader") throws {
      var settings = HTTP2Settings()
      settings.streamWindow = 1 << 30
      settings.connectionWindow = 1 << 30
      session = try HTTP2Session(role: .client, settings: settings)
      let eventLoop = try #require(loop.eventLoop as? EmbeddedEventLoop)
      channel = EmbeddedChannel(loop: eventLoop)
      let connection = try ServerConnection(loop, remoteAddress: name)
      try channel.pipeline.syncOperations.addHandler(connection)
      session.delegate = self
      channel.connect(to: try SocketAddress(ipAddress: "127.0.0.1", port: 1), promise: nil)
    }

    func ask(_ path: String) throws {
      write([0, 0, 0, 0, 1, 7], on: try open(path), ends: true)
      try send()
    }

    func open(_ path: String) throws -> HTTP2Stream {
      let headers = HTTP2HeaderList()
      for (name, value) in [
        (":method", "POST"), (":scheme", "http"), (":path", path), (":authority", "localhost"),
        ("content-type", "application/grpc"), ("te", "trailers"),
      ] { headers.append(name, value) }
      return try session.request(headers, endStream: false, context: nil)
    }

    func write(_ message: [UInt8], on stream: HTTP2Stream, ends: Bool = false) {
      session.write(message.count, on: stream) { target in
        target.copyBytes(from: message)
        return message.count
      }
      if ends { session.end(stream) }
    }

    /// Passes all that was written to the server, as one read.
    func send() throws {
      let output = HTTP2Output()
      try session.pump(into: output, upTo: .max)
      try channel.writeInbound(ByteBuffer(bytes: output.bytes))
    }

    /// Reads the output. Returns the number of bytes since the last call.
    func takeBytes() throws -> Int {
      var count = 0
      while let bytes = try channel.readOutbound(as: ByteBuffer.self) {
        count += bytes.readableBytes
        try bytes.withUnsafeReadableBytes { try session.receive($0, now: 0) }
      }
      return count
    }

    func received(
      _ block: borrowing HTTP2HeaderBlock, _ kind: HTTP2HeaderKind, on stream: HTTP2Stream,
      endStream: Bool
    ) {}
    func received(_ chunk: UnsafeRawBufferPointer, on stream: HTTP2Stream) {}
    func receivedEnd(on stream: HTTP2Stream) {}
    func streamClosed(_ stream: HTTP2Stream, _ code: HTTP2ErrorCode) {
      if code == .noError { answers += 1 }
    }
    func receivedPingAcknowledgement(_ payload: UInt64) {}
    func receivedGoAway(lastStreamID: Int32, _ code: HTTP2ErrorCode) {}
    func receivedSettings() {}
  }
}
