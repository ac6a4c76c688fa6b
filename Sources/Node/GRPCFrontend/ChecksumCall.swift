import GroupAccess
import CommitLog
import GRPCWire
import LogAPI
import LogGroup
import LogOperations
import LogState
import RPC

/// One call of the gRPC method Checksum: computes a CRC-32C over stored records, from a given offset on. Reads 1 MiB at
/// a time, so that other calls can read in between.
final class ChecksumCall: ServerCallHandler {
  /// Approximate number of bytes that one call covers (`maxBytes`) and that are read at a time (`partBytes`).
  private static let maxBytes = 64 << 20
  private static let partBytes = 1 << 20

  /// The checksum and position reached so far.
  private struct Sum: Sendable {
    var response = ChecksumResponse()
    /// Nil for the default log.
    let parts: PartTree?
    var cursor: LogCursor
    var end: UInt64
    var bytes = 0

    var isDone: Bool { cursor.nextOffset >= end || bytes >= maxBytes }
  }

  private let service: LogServiceCore
  private var read: ReaderThread.Job?

  init(_ service: LogServiceCore) { self.service = service }

  func receive(_ message: UnsafeRawBufferPointer, on call: ServerCall) {
    switch ChecksumRequest.decoded(message).flatMap({ begin($0, call) }) {
    case .failure(let status): call.finish(status)
    case .success(let sum): readNext(sum, call)
    }
  }

  func ended(_ reason: CallEnd, on call: ServerCall) { read?.cancel() }

  private func begin(_ request: ChecksumRequest, _ call: ServerCall) -> Result<Sum, Status> {
    if let refusal = call.refusal(on: [LogName.meant(by: request.log)]) { return .failure(refusal) }
    let log: LogHandle
    do { log = try service.log(named: request.log) } catch { return .failure(Status(error)) }
    let available = log.offsets
    let end = request.toOffset == 0 ? available.upperBound : request.toOffset
    guard request.fromOffset >= available.lowerBound else {
      return .failure(
        Status(
          OperationError.offsetTruncated(offset: request.fromOffset, start: available.lowerBound)))
    }
    guard request.fromOffset <= end, end <= available.upperBound else {
      return .failure(
        Status(
          OperationError.offsetOutOfRange(
            offset: max(request.fromOffset, end), available: available)))
    }
    var sum = Sum(parts: log.parts, cursor: LogCursor(nextOffset: request.fromOffset), end: end)
    sum.response.fromOffset = request.fromOffset
    return .success(sum)
  }

  private func readNext(_ sum: Sum, _ call: ServerCall) {
    let log = service.runner.log
    read = service.coldReads.run(for: call.subject, on: call.eventLoop) { _ in
      Result { () throws(CommitLogError) in try Self.addPart(of: log, to: sum) }
    } then: { [service] result in
      switch result {
      case .failure(let error): call.finish(error: service.failure(of: error))
      case .success(let sum) where sum.isDone: call.finish(with: .success(sum.response))
      case .success(let sum): if call.isOpen { self.readNext(sum, call) }
      }
    }
  }

  private static func addPart(of log: CommitLog, to before: Sum) throws(CommitLogError) -> Sum {
    var sum = before
    let reader = LogReader(log: log)
    let partEnd = sum.bytes + partBytes
    while !sum.isDone, sum.bytes < partEnd {
      let outcome = try reader.read(
        &sum.cursor, of: sum.parts, limit: sum.end, maxRecords: .max, maxBytes: partBytes,
        mayBlock: true
      ) { run throws(CommitLogError) in
        sum.response.crc32c = CRC32C.checksum(run.bytes, continuing: sum.response.crc32c)
        sum.response.records += UInt64(run.count)
        sum.bytes += run.bytes.count
      }
      // If no more records can be read, the checksum ends at the current position.
      if outcome != .run { sum.end = sum.cursor.nextOffset }
    }
    sum.response.toOffset = sum.cursor.nextOffset
    return sum
  }
}
