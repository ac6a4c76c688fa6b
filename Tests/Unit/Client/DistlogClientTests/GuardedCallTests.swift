import DistlogClient
import GRPCWire
import LogAPI
import Protobuf
import RPC
import Testing

/// Guarded writes and histories against servers that fail at chosen moments.
@Suite struct GuardedCallTests {
  private let requests: Monitor<[ProduceRequest]> = Monitor([])

  /// A leader that numbers its producers from 1.
  private static func leader() -> [RPCMethod] {
    let producers: Monitor<UInt64> = Monitor(0)
    return [
      RPCMethod(path: LogMethod.getServers.path, shape: .unary) { _ in
        var (list, alone) = (GetServersResponse(), Server())
        alone.isLeader = true
        (list.servers, list.featureLevel) = ([alone], 11)
        return Ending(.ok, after: list.serialized())
      },
      RPCMethod(path: LogMethod.initProducer.path, shape: .unary) { _ in
        let id: UInt64 = producers.read { count in
          count += 1
          return count
        }
        return Ending(
          .ok, after: InitProducerResponse(producerID: id, producerEpoch: 0).serialized())
      },
    ]
  }

  /// Answers the requests with these statuses, in order. It never answers a request whose status is nil.
  private func produce(_ statuses: [Status?]) -> RPCMethod {
    .produce { [requests] _ in
      Script { message, _, call in
        let number: Int = requests.change { all in
          all.append((try? ProduceRequest(serialized: message)) ?? ProduceRequest())
          return all.count - 1
        }
        guard let status = statuses[number] else { return }
        if status == .ok { call.send(ProduceResponse()) }
        call.finish(status)
      }
    }
  }

  private static func write(with client: DistlogClient) async -> DistlogError? {
    do throws(DistlogError) {
      try await client.produce(
        [.init("v", key: "k")], to: "log", guards: [.init(unchangedSince: 0)])
      return nil
    } catch {
      return error
    }
  }

  @Test func `a guarded write is repeated unchanged, and only a stored one uses its number`()
    async throws
  {
    let (lost, conflict) = (Status(reason: .outcomeUnknown, ""), Status(reason: .conflict, ""))
    let statuses: [Status?] = [
      .ok, conflict, lost, .ok, lost, conflict, Status(reason: .producerUnknown, ""), .ok,
    ]
    try await ScriptedServer.with(Self.leader() + [produce(statuses)]) { client in
      for reason in [nil, "CONFLICT", nil, "CONFLICT", nil] {
        let error = await Self.write(with: client)
        #expect(error?.reason == reason)
        #expect(error?.isOutcomeUnknown != true)
      }
    }
    let sent = requests.read { $0.map { [$0.producerID, $0.sequence] } }
    #expect(sent == [[1, 0], [1, 1], [1, 1], [1, 1], [2, 0], [2, 0], [3, 0], [4, 0]])
  }

  @Test func `a guarded write does not wait for that of another task`() async throws {
    try await ScriptedServer.with(Self.leader() + [produce([nil, .ok])]) { [requests] client in
      let held = Task { await Self.write(with: client) }
      _ = await requests.wait { $0.first }
      #expect(await Self.write(with: client) == nil)
      held.cancel()
      #expect(await held.value?.isOutcomeUnknown == true)
    }
    #expect(requests.read { $0.map(\.producerID) } == [1, 2])
  }

  @Test func `a backward history goes on below its last record, and keeps its first guard`()
    async throws
  {
    let reads: Monitor<[ConsumeRequest]> = Monitor([])
    let method = RPCMethod.consumeStream { _ in
      Script { message, _, call in
        let request = (try? ConsumeRequest(serialized: message)) ?? ConsumeRequest()
        reads.change { $0.append(request) }
        let end: UInt64 = request.stop == .end ? 10 : request.stopOffset
        var (response, record, seen) = (ConsumeResponse(), LogAPI.Record(), LogAPI.Guard())
        (record.offset, seen.offset) = (end - 2, end)
        (response.records, response.nextOffset, response.guard) = ([record], end - 2, seen)
        call.send(response)
        call.finish(Status(reason: .draining, ""))
      }
    }
    let history = try await ScriptedServer.with(Self.leader() + [method]) {
      try await $0.history(keys: ["k"], in: "default", isBackward: true, limit: 2)
    }
    #expect(history.records.map(\.offset) == [8, 6])
    #expect(history.guard.offset == 10)
    #expect(reads.read { $0.map(\.limit) } == [2, 1])
    #expect(reads.read { $0.map(\.start) } == [.earliest, .earliest])
  }
}
