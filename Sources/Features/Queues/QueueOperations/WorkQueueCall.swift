import GRPCFrontend
import GRPCWire
import LogOperations
import RPC

/// One call of WorkQueue. It has no `TaskLimit`: workers that wait must not keep the other calls of their subject from starting.
final class WorkQueueCall: ServerCallHandler {
  private let caller: Requester
  private let loop: ServiceLoop
  private var work: WorkCall?

  init(_ caller: Requester, on loop: ServiceLoop) {
    self.caller = caller
    self.loop = loop
  }

  func receive(_ message: UnsafeRawBufferPointer, on call: ServerCall) {
    if let refusal = call.reserveMemory(forRequest: message) { return call.finish(refusal) }
    work = WorkCall(Array(message), by: caller, on: loop) { outcome in
      if call.isOpen { call.finish(with: outcome.mapError { Status($0) }) }
    }
  }

  func ended(_ reason: CallEnd, on call: ServerCall) { work?.cancel() }
}
