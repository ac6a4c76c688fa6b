import DistlogClient
import GRPCWire
import LogAPI
import Protobuf
import RPC
import Synchronization

/// A log in memory. Like a server, it recognises the latest 64 requests of a producer.
final class FakeLog: Sendable {
  private struct Entry {
    let sequence: UInt64
    let answer: ProduceResponse
  }

  private struct State {
    var values: [[UInt8]] = []
    /// The requests that can be recognised. There is only one producer.
    var entries: [Entry] = []
    var nextSequence: UInt64 = 0
  }

  private let state = Mutex(State())

  /// The values of all records, in order.
  var values: [String] {
    state.withLock { $0.values }.map { String(decoding: $0, as: UTF8.self) }
  }

  /// Appends the records of a request, or recognises it. Returns nil if the request is
  /// too old to be recognised.
  func write(_ message: [UInt8]) -> ProduceResponse? {
    guard let request = try? ProduceRequest(serialized: message) else { return nil }
    return state.withLock { state in
      if request.producerID != 0, request.sequence < state.nextSequence {
        var answer = state.entries.first { $0.sequence == request.sequence }?.answer
        answer?.duplicate = true
        return answer
      }
      let first = UInt64(state.values.count)
      state.values += request.records.map(\.value)
      let answer = ProduceResponse(
        offset: first, lastOffset: UInt64(state.values.count) - 1, durability: .quorumSynced)
      state.nextSequence = request.sequence + UInt64(request.records.count)
      state.entries = (state.entries + [Entry(sequence: request.sequence, answer: answer)])
        .suffix(64)
      return answer
    }
  }
}

extension RPCMethod {
  static func produce(
    _ start: @escaping @Sendable (ServerCall) -> any ServerCallHandler
  ) -> RPCMethod {
    RPCMethod(path: LogMethod.produce.path, shape: .unary, start: start)
  }

  static func produceStream(
    _ start: @escaping @Sendable (ServerCall) -> any ServerCallHandler
  ) -> RPCMethod {
    RPCMethod(path: LogMethod.produceStream.path, shape: .bidirectional, start: start)
  }

  static func consumeStream(
    _ start: @escaping @Sendable (ServerCall) -> any ServerCallHandler
  ) -> RPCMethod {
    RPCMethod(path: LogMethod.consumeStream.path, shape: .serverStreaming, start: start)
  }
}
