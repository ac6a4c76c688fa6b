import GroupOperations
import LogAPI
import LogOperations
import Protobuf
import QueueCoordinator
import ReplicaAccess

/// An encoded `WorkQueueRequest` that is valid apart from its results, which only the leader decodes.
struct SerializedWork: Sendable {
  /// A forwarded call fails after a minute.
  private static let longestWaitMs: UInt32 = 50_000

  /// Has an instance or a receipt, so each server that gets it means the same worker.
  private(set) var bytes: [UInt8]
  private(set) var queue: String = ""
  /// Without its results.
  private(set) var work: WorkerRequest
  /// What a worker of any port needs. They are checked before the request starts, and again before it gets jobs.
  let rights: CallRights

  init(_ bytes: [UInt8], by caller: Requester) throws(OperationError) {
    var (request, results): (WorkQueueRequest, Int) = try bytes.withUnsafeBytes { bytes in
      Result { () throws(OperationError) in try Self.head(bytes) }
    }.get()
    try Self.validate(request, results: results)
    self.bytes = bytes
    if request.receipt.isEmpty, request.instance.isEmpty {
      var addition = WorkQueueRequest()
      addition.instance = (0..<8).map { _ in UInt8.random(in: 0 ... .max) }
      self.bytes += addition.serialized()
      request.instance = addition.instance
    }
    // FNV-1a. A subject can collide only with its own workers.
    let hash: UInt64 = request.instance.reduce(0xcbf2_9ce4_8422_2325) {
      ($0 ^ UInt64($1)) &* 0x100_0000_01b3
    }
    guard
      let receipt = request.receipt.isEmpty
        ? QueueReceipt(instance: hash, number: 0) : QueueReceipt(request.receipt)
    else { throw .invalid("receipt", WorkRequest.damagedReceipt) }
    try RequestName.check(queue: request.queue)
    (queue, rights) = (request.queue, caller.rights(.workQueue, on: request.queue))
    work = WorkerRequest(subject: caller.subject, name: request.worker, instance: receipt.instance)
    work.receipt = receipt.number
    work.purpose = request.extend ? .extend : request.leave ? .leave : .next
    work.restartsLimit = request.restartLimit
    work.maxJobs = max(1, Int(request.max))
    let isLarge: Bool = bytes.count > WorkRequest.large.bytes
    work.waitMs = min(request.waitMs, isLarge ? WorkRequest.large.waitMs : Self.longestWaitMs)
    work.leaseMs = request.leaseMs == 0 ? nil : request.leaseMs
  }

  private static func validate(_ request: WorkQueueRequest, results: Int) throws(OperationError) {
    let (most, leases) = (WorkerRequest.maxJobs, WorkRequest.leasesMs)
    guard ShortName.isValid(request.worker) else {
      throw .invalid("worker", "a worker's name has \(ShortName.rule)")
    }
    guard request.instance.count <= WorkRequest.maxInstanceBytes else {
      throw .invalid("instance", "must have at most \(WorkRequest.maxInstanceBytes) bytes")
    }
    guard request.max <= most else { throw .invalid("max", "must be at most \(most)") }
    guard results <= most else { throw .invalid("results", "there are more than \(most)") }
    guard request.leaseMs == 0 || leases.contains(request.leaseMs) else {
      throw .invalid("lease_ms", "must be \(leases.lowerBound) to \(leases.upperBound)")
    }
    guard !request.extend || results == 0 && !request.leave && !request.receipt.isEmpty else {
      throw .invalid("extend", "needs the receipt of the jobs, and neither results nor `leave`")
    }
    guard request.extend || !request.restartLimit else {
      throw .invalid("restart_limit", "needs `extend`")
    }
  }

  /// Decodes all fields but the results, and counts those.
  private static func head(_ message: UnsafeRawBufferPointer) throws(OperationError)
    -> (WorkQueueRequest, results: Int)
  {
    var (request, results, reader) = (WorkQueueRequest(), 0, WireReader(message))
    do throws(ProtobufError) {
      while let tag = try reader.next() {
        switch tag {
        case .length(1): request.queue = try reader.string(field: 1)
        case .length(2): request.worker = try reader.string(field: 2)
        case .length(3): request.instance = Array(try reader.content())
        case .length(4): request.receipt = Array(try reader.content())
        case .length(5): (_, results) = (try reader.content(), results + 1)
        case .varint(6): request.max = try reader.uint32()
        case .varint(7): request.waitMs = try reader.uint32()
        case .varint(8): request.leaseMs = try reader.uint32()
        case .varint(9): request.extend = try reader.bool()
        case .varint(10): request.leave = try reader.bool()
        case .varint(11): request.restartLimit = try reader.bool()
        default: try reader.skip(tag)
        }
      }
    } catch {
      throw .undecodable(WorkQueueRequest.descriptorName, error)
    }
    return (request, results)
  }
}

/// Names a worker, and the response that it has got last.
struct QueueReceipt {
  let instance: UInt64
  let number: UInt64

  init(instance: UInt64, number: UInt64) { (self.instance, self.number) = (instance, number) }

  init?(_ bytes: [UInt8]) {
    guard bytes.count == 16 else { return nil }
    (instance, number) = bytes.withUnsafeBytes {
      (
        $0.loadUnaligned(as: UInt64.self).littleEndian,
        $0.loadUnaligned(fromByteOffset: 8, as: UInt64.self).littleEndian
      )
    }
  }

  func write(to writer: inout WireWriter, as field: UInt32) {
    withUnsafeBytes(of: (instance.littleEndian, number.littleEndian)) { writer.bytes(field, $0) }
  }
}
