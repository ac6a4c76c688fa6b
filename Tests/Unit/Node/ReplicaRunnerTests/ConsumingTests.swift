import CommitLog
import Dispatch
import ReplicaRunner
import LogAPI
import LogOperations
import NIOCore
import Protobuf
import RPC
import TestSupport
import Testing

/// Consumers of one server that share its event loop and its files.
@Suite(.serialized) struct ConsumingTests {
  /// If both continue in the same turn of the event loop, one connection is flushed while the other
  /// consumer gets records.
  @Test func `two consumers on the same event loop each get all records in order`() async throws {
    let cluster = try await Cluster(1)
    let leader = try await cluster.leader()
    // Each record has its own frame, and one message cannot hold all.
    let value = String(repeating: "v", count: 1000)
    for _ in 0..<200 { _ = try await leader.append(value) }
    let readers = try #require(leader.readers)
    let eventLoop = try #require(leader.service?.loops.first?.eventLoop)
    let (mayLook, haveLooked) = (DispatchSemaphore(value: 0), DispatchSemaphore(value: 0))
    readers.run { mayLook.wait() }
    var request = ConsumeRequest()
    request.start = .timestamp
    request.startTimestampUnixNano = 1
    request.stop = .end
    var consumers: [(RPCChannel, ResponseStream.AsyncIterator)] = []
    for maxRecords in [1000, 1] as [UInt32] {
      request.maxRecords = maxRecords
      let channel = try leader.channel()
      let stream = channel.serverStream(LogMethod.consumeStream.path, request.serialized())
      consumers.append((channel, stream.makeAsyncIterator()))
      // The response shows that the server has read the consumer's request, which was sent first on
      // this connection.
      _ = try await channel.unary(LogMethod.getServers.path, GetServersRequest().serialized())
    }
    eventLoop.execute {
      readers.run { haveLooked.signal() }
      mayLook.signal()
      haveLooked.wait()
    }
    for (channel, var responses) in consumers {
      var offsets: [UInt64] = []
      while let bytes = try await responses.next() {
        let response = try ConsumeResponse(serialized: bytes)
        offsets += (response.records + [response.record].compactMap { $0 }).map(\.offset)
      }
      #expect(offsets == Array(0..<200))
      await channel.close()
    }
    try await cluster.stop()
  }

  @Test func `a consumer whose stop time is before all records keeps its position`() async throws {
    let cluster = try await Cluster(1)
    let leader = try await cluster.leader()
    for value in ["a", "b", "c"] { _ = try await leader.append(value) }
    var request = ConsumeRequest()
    request.offset = 1
    request.stop = .timestamp
    request.stopTimestampUnixNano = 1
    let channel = try leader.channel()
    let answer = try ConsumeResponse(
      serialized: await channel.unary(LogMethod.consume.path, request.serialized()))
    await channel.close()
    #expect(answer.record == nil)
    #expect(answer.nextOffset == 1)
    try await cluster.stop()
  }

  /// `next_offset` says where to continue. It is unknown until the server has found the start.
  @Test func `a consumer gets no position before its start is found`() async throws {
    let cluster = try await Cluster(1)
    let leader = try await cluster.leader()
    for value in ["a", "b", "c", "d"] { _ = try await leader.append(value) }
    let readers = try #require(leader.readers)
    let mayLook = DispatchSemaphore(value: 0)
    readers.run { mayLook.wait() }
    var request = ConsumeRequest()
    request.start = .timestamp
    request.startTimestampUnixNano = .max
    request.waitMs = 50
    request.heartbeatMs = 250
    let channel = try leader.channel()
    let answer = Task { [request] in
      try await channel.unary(LogMethod.consume.path, request.serialized(), timeout: .seconds(20))
    }
    let stream = channel.serverStream(LogMethod.consumeStream.path, request.serialized())
    var responses = stream.makeAsyncIterator()
    // Waits for the second heartbeat of a third consumer. By then the others would have got a
    // response, too.
    request.start = .next
    let other = channel.serverStream(LogMethod.consumeStream.path, request.serialized())
    var beats = other.makeAsyncIterator()
    for _ in 0..<2 { _ = try await beats.next() }
    mayLook.signal()
    #expect(try ConsumeResponse(serialized: await answer.value).nextOffset == 4)
    let first = try #require(try await responses.next())
    #expect(try ConsumeResponse(serialized: first).nextOffset == 4)
    await channel.close()
    try await cluster.stop()
  }
}
