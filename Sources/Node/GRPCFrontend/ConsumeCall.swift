import GRPCWire
import LogAPI
package import LogOperations
package import NIOCore
package import Protobuf
package import RPC
import Serving

/// The request of a gRPC method that reads records.
package protocol ReadMessage: ProtobufMessage {
  func read(_ context: ReadContext, _ loop: GRPCLoop, _ call: ServerCall) throws(OperationError)
    -> any RunningRead
}

/// One call of a gRPC method that reads records. Decodes the request, and passes the call to a `ReadCall`.
package final class ConsumeCall<Request: ReadMessage>: ServerCallHandler, OpenCall {
  private let loop: GRPCLoop
  private let call: ServerCall
  private var read: (any RunningRead)?

  package init(_ loop: GRPCLoop, _ call: ServerCall) {
    self.loop = loop
    self.call = call
    if call.shape == .serverStreaming { loop.operations.opened(self) }
  }

  package func receive(_ message: UnsafeRawBufferPointer, on call: ServerCall) {
    defer { loop.operations.closed(self) }
    if let refusal = call.reserveMemory(forRequest: message) { return call.finish(refusal) }
    switch Request.decoded(message) {
    case .failure(let status): call.finish(status)
    case .success(let request):
      do throws(OperationError) {
        read = try request.read(context, loop, call)
        read?.begin()
      } catch {
        call.finish(Status(error))
      }
    }
  }

  private var context: ReadContext {
    var context = ReadContext(
      loop.operations, subject: call.subject, address: call.connection.remoteAddress)
    context.runFairly = call.runFairly
    context.rights = { [call] in
      call.authorization?.rights(of: LogMethod.consumeStream.path) ?? .all
    }
    context.mayReadCursors = { [call] log in
      call.authorization?.laterCheck(of: LogMethod.getCursor.path)(log) != false
    }
    return context
  }

  package func readyToSend(on call: ServerCall) { read?.readyToSend() }

  package func ended(_ reason: CallEnd, on call: ServerCall) {
    read.take()?.release()
    loop.operations.closed(self)
  }

  // MARK: Until the request arrives

  package func drain() { refuse(.stopping) }

  package func check(_ now: NIODeadline) {
    if let refusal = loop.core.memberRefusal { refuse(refusal) }
  }

  private func refuse(_ error: OperationError) {
    loop.operations.closed(self)
    call.finish(Status(error))
  }
}
