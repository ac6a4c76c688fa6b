internal import ArgumentParser
internal import LogAPI
internal import NIOCore
internal import Protobuf
internal import RPC

/// A worker's loop that reports each job as handled, without message objects. Used only on the channel's event loop.
final class BenchWorker {
  /// Gets each job, as an encoded log.v1.Record.
  var onJob: (UnsafeRawBufferPointer) throws -> Void = { _ in }
  /// Called after the jobs of each response, with the number of results that its request has stored.
  var onTurn: (_ stored: Int) -> Void = { _ in }
  private let call: RepeatedCall
  /// The encoded fields that all requests have.
  private let head: [UInt8]
  private var receipt: [UInt8] = []
  /// Offsets of the jobs in the last response.
  private var offsets: [UInt64] = []

  var hasJobs: Bool { !offsets.isEmpty }

  init(
    _ channel: RPCChannel, queue: String, batch: UInt32,
    failing done: EventLoopPromise<[String: Double]>
  ) {
    var request = WorkQueueRequest()
    request.queue = queue
    request.worker = "bench"
    request.instance = (0..<16).map { _ in .random(in: 0 ... .max) }
    request.max = batch
    head = request.serialized()
    call = RepeatedCall(channel, LogMethod.workQueue.path, failing: done)
    call.onResponse = { try self.read($0) }
  }

  /// Field numbers: WorkQueueRequest.receipt 4, .results 5, .wait_ms 7, .leave 10; JobResult.offset 1.
  func send(waitMilliseconds: UInt32 = 0, leave: Bool = false) {
    head.withUnsafeBytes { call.request.raw($0) }
    call.request.bytes(4, receipt)
    for offset in offsets { call.request.nested(5) { $0.varint(1, offset) } }
    call.request.varint(7, waitMilliseconds)
    call.request.bool(10, leave)
    call.send()
  }

  /// Field numbers: WorkQueueResponse.receipt 1, .jobs 2, .not_accepted 3; Job.record 1.
  private func read(_ response: UnsafeRawBufferPointer) throws {
    let stored = offsets.count
    offsets.removeAll(keepingCapacity: true)
    var reader = WireReader(response)
    while let tag = try reader.next() {
      switch tag {
      case .length(1): receipt = try reader.byteArray()
      case .length(2):
        guard let record = Self.field(1 << 3 | 2, of: try reader.content())?.bytes,
          Self.field(1 << 3 | 2, of: record)?.bytes.count == 128
        else { throw ValidationError("A job has no value of 128 bytes.") }
        offsets.append(Self.field(2 << 3, of: record)?.value ?? 0)
        try onJob(record)
      case .length(3): throw ValidationError("The server did not accept a result.")
      default: try reader.skip(tag)
      }
    }
    onTurn(stored)
  }

  private static func field(_ wanted: UInt64, of message: UnsafeRawBufferPointer) -> MessageFields?
  {
    guard var fields = MessageFields(message) else { return nil }
    while case let tag = fields.next(), tag != 0 {
      if tag == wanted { return fields }
    }
    return nil
  }
}
