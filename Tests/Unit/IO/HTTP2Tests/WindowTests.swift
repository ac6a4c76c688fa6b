import HTTP2
import Testing

@Suite struct WindowTests {
  private static let millisecond: UInt64 = 1_000_000

  /// A client that always has data for one stream, and a server 30 ms away.
  private final class Wire {
    final class Clock { var now: UInt64 = 0 }

    let clock = Clock()
    let client: Peer
    let server: Peer
    private let call: HTTP2Stream
    private var processed: Int = 0

    init(budget: Int) throws {
      client = try Peer(.client)
      server = try Peer(.server, windows: WindowBudget(bytes: budget) { [clock] in clock.now })
      (server.notesData, server.givesBack) = (false, false)
      call = try client.session.request(Peer.request, endStream: false, context: nil)
    }

    var held: Int { server.dataBytes[1, default: 0] - processed }

    /// Before each round trip, the server processes up to `bytes`.
    func run(trips: Int, processing bytes: Int) throws {
      for _ in 0..<trips {
        let count: Int = min(bytes, held)
        if let stream = server.streams[1] { server.session.giveBack(count, on: stream) }
        processed += count
        client.session.write((17 << 20) - call.bufferedBytes, on: call) { $0.count }
        client.receive(try server.takeBytes())
        clock.now += 30 * millisecond
        server.receive(try client.takeBytes(), now: clock.now)
      }
    }
  }

  /// The size at a steady rate, in bytes a millisecond.
  private func size(rate: Int, roundTrip: UInt64) -> Int {
    var window = ReceiveWindow(size: 256 << 10, at: 0)
    for time: UInt64 in 1...10_000 where window.processed(rate) {
      window.resize(
        at: time * Self.millisecond, roundTrip: roundTrip * Self.millisecond, share: 1 << 30)
    }
    return window.size
  }

  @Test func `a window follows the rate and the round trip`() {
    #expect(size(rate: 100, roundTrip: 30) == 256 << 10)
    #expect(size(rate: 62_500, roundTrip: 0) == 1 << 20)
    #expect(size(rate: 62_500, roundTrip: 30) == 1_048_576 + 7_500_000)
    #expect(size(rate: 500_000, roundTrip: 30) == ReceiveWindow.maxBytes)
  }

  @Test func `bytes that one commit frees do not inflate the window of a short link`() {
    var window = ReceiveWindow(size: 256 << 10, at: 0)
    for commit: UInt64 in 1...100 {
      for _ in 0..<window.size >> 10 where window.processed(1 << 10) {
        window.resize(at: commit * 20 * Self.millisecond, roundTrip: 100_000, share: 1 << 30)
      }
    }
    #expect((1024 << 10...1100 << 10).contains(window.size))
  }

  @Test func `a peer gains little by delaying its acknowledgement`() {
    #expect(size(rate: 1000, roundTrip: 60_000) == size(rate: 1000, roundTrip: 400))
  }

  @Test func `a far sender has the largest window after three round trips`() throws {
    let wire = try Wire(budget: 32 << 20)
    try wire.run(trips: 4, processing: .max)
    #expect(wire.held == ReceiveWindow.maxBytes)
  }

  @Test func `a window does not grow while nothing is processed`() throws {
    let wire = try Wire(budget: 32 << 20)
    try wire.run(trips: 10, processing: 0)
    #expect(wire.held == 256 << 10)
  }

  @Test func `a window keeps to its budget, shrinks for a slow receiver, and grows again`() throws {
    let wire = try Wire(budget: 2 << 20)
    try wire.run(trips: 5, processing: .max)
    #expect(wire.held == 2304 << 10)
    try wire.run(trips: 700, processing: 4 << 10)
    #expect((192 << 10...256 << 10).contains(wire.held))
    try wire.run(trips: 5, processing: .max)
    #expect(wire.held == 2304 << 10)
  }

  @Test func `busy streams share the budget, and idle or closed ones take none`() {
    let clock = Wire.Clock()
    let budget = WindowBudget(bytes: 600) { clock.now }
    var streams: [UInt64?] = [nil, nil, nil]
    let shares: [Int] = [0, 1, 2, 0].map { budget.share(askedIn: &streams[$0]) }
    #expect(shares == [600, 300, 200, 200])
    budget.remove(askedIn: streams[2])
    for expected in [300, 600] {
      clock.now += 1000 * Self.millisecond
      #expect(budget.share(askedIn: &streams[0]) == expected)
    }
  }
}
