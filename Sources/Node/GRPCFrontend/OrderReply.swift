import GRPCWire
import LogAPI
import Replication
import LogOperations
import Protobuf
import RPC

/// Builds the responses to a ConsumeStream of several logs.
struct OrderReply: ReadReply {
  /// Buffer size in bytes for the numbers and the gap of a response, and for the tags and lengths of its other fields.
  private static let numbersBytes: Int = 11 * 12 + 16

  private let isSingle: Bool
  private let hasHeartbeats: Bool

  init(_ request: ConsumeRequest) {
    isSingle = request.maxRecords <= 1
    hasHeartbeats = request.heartbeatMs > 0
  }

  var firstPosition: FirstPosition { .atStart }

  func send(_ batches: OrderBatches, on call: ServerCall) {
    let capacity: Int = batches.bytes.count + batches.all.count * Self.numbersBytes
    batches.bytes.withUnsafeBytes { bytes in
      call.send(messages: batches.all.count, inAtMost: capacity) { number, buffer in
        write(batches.all[number], from: bytes, to: buffer)
      }
    }
  }

  /// Encodes a response without its table: where logs are interleaved, nearly each record has one. Returns its size.
  private func write(
    _ batch: OrderBatch, from bytes: UnsafeRawBufferPointer,
    to buffer: UnsafeMutableRawBufferPointer
  ) -> Int {
    var writer = ResponseWriter(buffer)
    writer.bytes(UnsafeRawBufferPointer(rebasing: bytes[batch.records]))
    if isSingle, !batch.records.isEmpty { buffer[0] = ConsumeReply.recordTag }
    writer.varint(field: 9, batch.nextOffset)
    writer.varint(field: 10, batch.offsets.upperBound)
    writer.varint(field: 11, batch.offsets.lowerBound)
    writer.varint(field: 12, batch.records.isEmpty ? 1 : 0)
    writer.varint(field: 13, batch.lost)
    writer.bytes(field: 14, UnsafeRawBufferPointer(rebasing: bytes[batch.log]))
    writer.bytes(field: 15, UnsafeRawBufferPointer(rebasing: bytes[batch.position]))
    writer.varint(field: 17, batch.logID)
    if let gap = batch.gap { writer.text(field: 18, gap.rawValue) }
    writer.varint(field: 19, UInt64(batch.partitions))
    writer.varint(field: 30, batch.history)
    return writer.count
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
