import HTTP2
import Testing

@Suite struct FlowTests {
  /// A stream that is open in both directions. The server has sent its response headers.
  private func openStream(_ client: Peer, _ server: Peer) throws -> HTTP2Stream {
    let call = try client.session.request(Peer.request, endStream: false, context: nil)
    try Peer.exchange(client, server)
    let stream = try #require(server.streams[call.id])
    server.session.respond(Peer.response, endStream: false, on: stream)
    return stream
  }

  @Test func `a stream sends no more than its window until the receiver gives bytes back`() throws {
    var settings = HTTP2Settings()
    settings.streamWindow = 1000
    let (client, server) = try Peer.pair(client: settings)
    client.givesBack = false
    let stream = try openStream(client, server)
    server.write([UInt8](repeating: 0x61, count: 2500), on: stream)
    try Peer.exchange(client, server)
    #expect(client.dataBytes[stream.id] == 1000)
    #expect(stream.bufferedBytes == 1500)
    #expect(server.drained() == [])
    let call = try #require(client.streams[stream.id])
    client.session.giveBack(1000, on: call)
    try Peer.exchange(client, server)
    #expect(client.dataBytes[stream.id] == 2000)
    client.session.giveBack(1000, on: call)
    try Peer.exchange(client, server)
    #expect(client.dataBytes[stream.id] == 2500)
    #expect(server.drained() == [stream.id])
    #expect(server.drained() == [])
  }

  @Test func `a stalled stream does not block another one`() throws {
    var settings = HTTP2Settings()
    settings.streamWindow = 70_000
    settings.connectionWindow = 100_000
    let (client, server) = try Peer.pair(server: settings)
    server.notesData = false
    server.givesBack = false
    let stalled = try client.session.request(Peer.request, endStream: false, context: nil)
    let neighbour = try client.session.request(Peer.request, endStream: false, context: nil)
    client.write([UInt8](repeating: 1, count: 1 << 20), on: stalled)
    try Peer.exchange(client, server)
    #expect(server.dataBytes[1] == 70_000)
    for _ in 0..<20 {
      client.write([UInt8](repeating: 2, count: 50_000), on: neighbour)
      try Peer.exchange(client, server)
      let stream = try #require(server.streams[3])
      server.session.giveBack(50_000, on: stream)
    }
    try Peer.exchange(client, server)
    #expect(server.dataBytes[3] == 1_000_000)
    #expect(server.dataBytes[1] == 70_000)
  }

  @Test func `data that is written after a pause is sent`() throws {
    let (client, server) = try Peer.pair()
    let stream = try openStream(client, server)
    for text in ["one ", "two ", "three"] {
      server.write(text, on: stream)
      try Peer.exchange(client, server)
      #expect(server.drained() == [stream.id])
    }
    #expect(client.events.last == .data(1, "one two three"))
  }

  @Test func `writes between pumps that stop after each frame arrive in order`() throws {
    let (client, server) = try Peer.pair()
    let stream = try openStream(client, server)
    for text in ["one ", "two ", "three"] {
      server.write(text, on: stream)
      client.receive(try server.takeBytes(upTo: 1))
    }
    server.session.end(stream)
    try Peer.exchange(client, server)
    #expect(client.events.contains(.data(1, "one two three")))
    #expect(client.events.contains(.end(1)))
  }

  @Test func `each piece of output exceeds the requested size by at most one frame`() throws {
    var settings = HTTP2Settings()
    settings.streamWindow = 8 << 20
    settings.connectionWindow = 8 << 20
    let (client, server) = try Peer.pair(client: settings)
    client.notesData = false
    let stream = try openStream(client, server)
    server.write([UInt8](repeating: 7, count: 4 << 20), on: stream)
    var total = 0
    while true {
      let bytes = try server.takeBytes(upTo: 48 << 10)
      if bytes.isEmpty { break }
      #expect(bytes.count <= (48 << 10) + (16 << 10) + 9)
      total += bytes.count
      client.receive(bytes)
    }
    #expect(total > 4 << 20)
    #expect(client.dataBytes[1] == 4 << 20)
  }

  @Test func `a closed stream is not reported as drained`() throws {
    let (client, server) = try Peer.pair()
    let stream = try openStream(client, server)
    server.write("x", on: stream)
    try Peer.exchange(client, server)
    let call = try #require(client.streams[1])
    client.session.reset(call, .cancel)
    try Peer.exchange(client, server)
    #expect(server.drained() == [])
    // The next stream reuses its memory.
    let next = try openStream(client, server)
    server.write("y", on: next)
    try Peer.exchange(client, server)
    #expect(server.drained() == [3])
  }
}
