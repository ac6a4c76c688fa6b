import GRPCFrontend
import GRPCWire
import LogAPI
import LogOperations
import Protobuf
import RPC

/// Builds the response to ReadGroup. Stored records already have the encoding of the field `GroupRecords.records`.
struct SlotReply: ReadReply {
  var firstPosition: FirstPosition { .withHeartbeat }
  var endsWhileReading: Bool { false }

  func send(_ page: SlotPage, on call: ServerCall) {
    var response = ReadGroupResponse()
    response.positions = page.positions
    response.shouldCommit = page.shouldCommit
    response.endPosition = page.end
    response.losses = page.losses
    response.closed = page.isClosed
    let rest = response.serialized()
    let heads = page.runs.map { run in
      var head = GroupRecords()
      head.log = run.log
      head.slots = Array(page.slots[run.records])
      head.positions = Array(page.recordPositions[run.records])
      return head.serialized()
    }
    call.send(capacity: heads.reduce(page.bytes.count + rest.count) { $0 + $1.count + 12 }) {
      buffer in
      var writer = ResponseWriter(buffer)
      for (run, head) in zip(page.runs, heads) {
        writer.length(field: 1, head.count + run.bytes.count)
        head.withUnsafeBytes { writer.bytes($0) }
        page.bytes[run.bytes].withUnsafeBytes { writer.bytes($0) }
      }
      rest.withUnsafeBytes { writer.bytes($0) }
      return writer.count
    }
  }

  func sendPosition(of source: SlotSource, isStalled: Bool, on call: ServerCall) {
    send(source.page, on: call)
  }

  func endsWithPosition(_ source: SlotSource) throws(OperationError) -> Bool {
    try source.checkProgress()
    return true
  }
}

extension ReadGroupRequest: ReadMessage {
  func read(_ context: ReadContext, _ loop: GRPCLoop, _ call: ServerCall) throws(OperationError)
    -> any RunningRead
  {
    let source = try SlotSource(self, context)
    if let refusal = call.refusal(on: [group]) { throw OperationError(refusal) }
    return ReadCall(source, SlotReply(), idleMs: min(waitMs, SlotSource.maxWaitMs), loop, call)
  }
}
