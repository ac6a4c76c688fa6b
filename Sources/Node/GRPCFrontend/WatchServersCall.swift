import GRPCWire
import LogAPI
import LogOperations
import NIOCore
import RPC

/// One call of the gRPC method WatchServers: sends the list of servers at once, and again after each change. A client
/// that reads slowly gets only the latest list, so the server never keeps more than one for it.
final class WatchServersCall: ServerCallHandler, OpenCall {
  private let service: LogServiceCore
  private let loop: ServiceLoop
  private let call: ServerCall
  /// Nil before the request has arrived, and after the end of the call.
  private var request: WatchServersRequest?
  /// Whether the client has yet to get the latest list.
  private var isOutdated = true

  init(_ loop: GRPCLoop, _ call: ServerCall) {
    service = loop.core
    self.loop = loop.operations
    self.call = call
    self.loop.opened(self)
  }

  func receive(_ message: UnsafeRawBufferPointer, on call: ServerCall) {
    switch WatchServersRequest.decoded(message) {
    case .failure(let status): finish(status)
    case .success(let request):
      guard LogName.isLog(LogName.meant(by: request.log)) else {
        return finish(Status(.noSuchLog(request.log)))
      }
      self.request = request
      sendLatest()
    }
  }

  func serversChanged() {
    guard !isOutdated else { return }
    isOutdated = true
    call.runFairly { self.sendLatest() }
  }

  func readyToSend(on call: ServerCall) { sendLatest() }

  private func sendLatest() {
    guard let request, isOutdated, call.bufferedBytes == 0 else { return }
    isOutdated = false
    call.send(
      service.servers(includeLearners: request.includeLearners).naming(
        call.connection.externalHosts))
  }

  // MARK: - Ending

  func ended(_ reason: CallEnd, on call: ServerCall) { release() }

  func drain() { finish(.stopping) }

  /// A server that was removed, or that the leader cannot reach, learns of no further changes.
  func check(_ now: NIODeadline) {
    if let refusal = service.memberRefusal { finish(Status(refusal)) }
  }

  private func finish(_ status: Status) {
    release()
    call.finish(status)
  }

  private func release() {
    request = nil
    loop.closed(self)
  }
}
