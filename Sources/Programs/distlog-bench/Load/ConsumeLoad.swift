internal import GRPCWire
internal import LogAPI
internal import Protobuf
internal import RPC

/// Reads a range of the log with one ConsumeStream and checks the offset and value of each record.
final class ConsumeLoad: Load, ClientCallHandler {
  struct Request: Sendable {
    var offsets: Range<UInt64>
    /// Maximum records per message; 0 means one.
    var maxRecords: UInt64
    /// Whether the stream ends at the end of the range. If not, it waits for more records.
    var stops = true
    var log = ""

    func serialized() -> [UInt8] {
      // Field numbers of ConsumeRequest: offset 1, log 8, max_records 10, stop 12 (STOP_OFFSET is 2), stop_offset 17.
      var writer = WireWriter()
      writer.varint(1, offsets.lowerBound)
      writer.string(8, log)
      writer.varint(10, maxRecords)
      if stops {
        writer.varint(12, UInt64(2))
        writer.varint(17, offsets.upperBound)
      }
      return writer.bytes()
    }
  }

  var tally = Tally()
  /// Called for each record, to measure the latency of single records.
  var onRecord: ((_ number: UInt64) -> Void)?
  private(set) var nextOffset: UInt64
  private let channel: RPCChannel
  private let request: Request
  private let bytes: RecordBytes
  private var call: ClientCall?
  private var isOver = false
  private var isCancelled = false
  private var done: (() -> Void)?

  init(_ channel: RPCChannel, request: Request, bytes: RecordBytes) {
    self.channel = channel
    self.request = request
    self.bytes = bytes
    nextOffset = request.offsets.lowerBound
  }

  func start() {
    let call = channel.start(
      LogMethod.consumeStream.path, shape: .serverStreaming, handler: self)
    self.call = call
    request.serialized().withUnsafeBytes { call.send($0) }
    call.halfClose()
  }

  /// Waits until the range is read. A stream without an end is cancelled.
  func stop(_ done: @escaping () -> Void) {
    guard !isOver else { return done() }
    self.done = done
    if !request.stops {
      isCancelled = true
      call?.cancel()
    }
  }

  func receive(_ message: UnsafeRawBufferPointer, on call: ClientCall) {
    tally.messages &+= 1
    guard var fields = MessageFields(message) else { return }
    while case let tag = fields.next(), tag != 0 {
      // Field numbers of ConsumeResponse: record 2, records 8.
      if tag == 8 << 3 | 2 || tag == 2 << 3 | 2 { take(fields.bytes) }
    }
    if fields.isMalformed { tally.failed("malformed answer") }
  }

  @inline(__always)
  private func take(_ record: UnsafeRawBufferPointer) {
    var offset: UInt64 = 0
    var value = UnsafeRawBufferPointer(start: nil, count: 0)
    if var fields = MessageFields(record) {
      while case let tag = fields.next(), tag != 0 {
        if tag == 1 << 3 | 2 { value = fields.bytes }
        if tag == 2 << 3 { offset = fields.value }
      }
    }
    if offset != nextOffset { tally.failed("an offset out of order") }
    nextOffset = offset + 1
    guard let number = bytes.number(in: value) else { return tally.failed("a value was changed") }
    tally.acknowledged(offset: offset, number: number)
    onRecord?(number)
  }

  func readyToSend(on call: ClientCall) {}

  func ended(_ status: Status, trailers: Metadata, on call: ClientCall) {
    if status.code != .ok, !isCancelled {
      tally.failed("\(status.code.name): \(status.message)")
    } else if request.stops, nextOffset != request.offsets.upperBound {
      tally.failed("ended at \(nextOffset), not at \(request.offsets.upperBound)")
    }
    isOver = true
    self.call = nil
    done.take()?()
  }
}
