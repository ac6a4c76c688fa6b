import GRPCWire
import LogAPI
import Replication
import LogOperations
import Protobuf
import RPC

/// Builds the responses to a ConsumeStream of several logs.
struct OrderReply: ReadReply {
  /// Buffer size in bytes for the numbers of a response, and for the tags and lengths of its other fields.
  private static let numbersBytes: Int = 11 * 12

  private let isSingle: Bool
  private let hasHeartbeats: Bool

  init(_ request: ConsumeRequest) {
    isSingle = request.maxRecords <= 1
    hasHeartbeats = request.heartbeatMs > 0
  }

  var firstPosition: FirstPosition { .atStart }

  /// Encodes the response itself: where logs are interleaved, nearly each record has one.
  func send(_ batch: OrderBatch, on call: ServerCall) {
    let gap: String = batch.gap?.rawValue ?? ""
    let bytes: Int =
      batch.records.count + batch.position.count + batch.log.utf8.count + gap.utf8.count
    call.send(capacity: bytes + Self.numbersBytes) { buffer in
      var writer = ResponseWriter(buffer)
      batch.records.withUnsafeBytes { writer.bytes($0) }
      if isSingle, !batch.records.isEmpty { buffer[0] = ConsumeReply.recordTag }
      writer.varint(field: 9, batch.nextOffset)
      writer.varint(field: 10, batch.offsets.upperBound)
      writer.varint(field: 11, batch.offsets.lowerBound)
      writer.varint(field: 12, batch.records.isEmpty ? 1 : 0)
      writer.varint(field: 13, batch.lost)
      writer.text(field: 14, batch.log)
      batch.position.withUnsafeBytes { writer.bytes(field: 15, $0) }
      writer.varint(field: 17, batch.logID)
      writer.text(field: 18, gap)
      writer.varint(field: 19, UInt64(batch.partitions))
      writer.varint(field: 30, batch.history)
      return writer.count
    }
  }

  func sendPosition(of source: OrderSource, isStalled: Bool, on call: ServerCall) {
    var response = ConsumeResponse()
    response.heartbeat = true
    response.position = source.token
    response.partitions = source.partitions
    response.stalled = isStalled
    response.openTransaction = source.transactionWait?.transaction ?? ""
    call.send(response)
  }

  func endsWithPosition(_ source: OrderSource) -> Bool { hasHeartbeats }
}
