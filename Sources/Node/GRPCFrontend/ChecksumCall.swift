import GRPCWire
import LogAPI
import LogOperations
import RPC

/// One call of the gRPC method Checksum.
final class ChecksumCall: ServerCallHandler {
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

  private func begin(_ request: ChecksumRequest, _ call: ServerCall) -> Result<LogChecksum, Status>
  {
    if let refusal = call.refusal(on: [LogName.meant(by: request.log)]) { return .failure(refusal) }
    do { return .success(try LogChecksum(request, service)) } catch {
      return .failure(Status(error))
    }
  }

  private func readNext(_ sum: LogChecksum, _ call: ServerCall) {
    read = service.coldReads.run(for: call.subject, on: call.eventLoop) { attempt in
      Result { () throws(OperationError) in try sum.advanced(reach: attempt.reach) }
    } then: { result in
      switch result {
      case .failure(let error): call.finish(error: error)
      case .success(let sum) where sum.isDone: call.finish(with: .success(sum.response))
      case .success(let sum): if call.isOpen { self.readNext(sum, call) }
      }
    }
  }
}
