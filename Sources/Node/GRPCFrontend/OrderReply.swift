import GRPCWire
import LogAPI
import Replication
import LogOperations
import Protobuf
import RPC

/// Builds the responses to a ConsumeStream of several logs.
struct OrderReply: ReadReply {
  private let isSingle: Bool
  private let hasHeartbeats: Bool

  init(_ request: ConsumeRequest) {
    isSingle = request.maxRecords <= 1
    hasHeartbeats = request.heartbeatMs > 0
  }

  var firstPosition: FirstPosition { .atStart }

  func send(_ batch: OrderBatch, on call: ServerCall) {
    var response = ConsumeResponse()
    response.log = batch.log
    response.logID = batch.logID
    response.position = batch.position
    response.nextOffset = batch.nextOffset
    response.history = batch.history
    response.partitions = batch.partitions
    response.startOffset = batch.offsets.lowerBound
    response.endOffset = batch.offsets.upperBound
    response.lostRecords = batch.lost
    response.gap = batch.gap?.rawValue ?? ""
    response.heartbeat = batch.records.isEmpty
    let rest = response.serialized()
    call.send(capacity: batch.records.count + rest.count) { buffer in
      var writer = ResponseWriter(buffer)
      batch.records.withUnsafeBytes { writer.bytes($0) }
      if isSingle, !batch.records.isEmpty { buffer[0] = ConsumeReply.recordTag }
      rest.withUnsafeBytes { writer.bytes($0) }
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
