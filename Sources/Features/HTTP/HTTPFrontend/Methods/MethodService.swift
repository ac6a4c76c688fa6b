import APIDescription
import AccessControl
package import AccessGate
import GRPCWire
import HTTP1
import LogAPI
import LogOperations
import NIOCore
import ProtobufJSON
package import RPC
import TLS

/// The unary methods of log.proto by the Connect protocol (docs/http.md). Decides which requests reach the gRPC handlers.
package struct MethodService: Sendable {
  /// Above this size, the caller's right is checked before the body is read. A later denial can name the log.
  private static let maxUncheckedBytes: Int = 16 << 10
  /// How many times larger than its method's limit the JSON of a message may be.
  private static let maxJSONGrowth: Int = 16

  private let access: HTTPMethodAccess
  private let needsCertificate: Bool
  private let server: @Sendable () -> RPCServer?

  package init(
    _ access: HTTPMethodAccess, needsCertificate: Bool, server: @escaping @Sendable () -> RPCServer?
  ) {
    (self.access, self.needsCertificate) = (access, needsCertificate)
    self.server = server
  }

  /// Refuses a request before its body is read, if the body could not change that.
  func admit(_ reply: Reply, _ caller: Caller, _ gate: AccessGate) throws(OperationError) {
    let bytes: Int? = reply.request.values("content-length").first.flatMap { Int($0) }
    _ = try call(reply, caller, gate, bodyBytes: bytes)
  }

  func serve(_ reply: Reply, _ caller: Caller, _ gate: AccessGate) throws(OperationError) {
    try call(reply, caller, gate, bodyBytes: reply.request.body.readableBytes).run()
  }

  /// - Parameter bodyBytes: nil if it is not known yet.
  private func call(_ reply: Reply, _ caller: Caller, _ gate: AccessGate, bodyBytes: Int?)
    throws(OperationError) -> ConnectCall
  {
    let method: ProtobufSchema.Method = try Self.method(at: reply.request.path)
    let client: HTTPClient = reply.exchange.client
    if let obstacle = obstacle(for: client) {
      throw OperationError(reason: .methodsOff, obstacle)
    }
    guard let server = server() else { throw .notReady }
    var bridged: BridgedCall.Client = gate.client(for: caller, at: client.address)
    (bridged.identity, bridged.externalHosts) = (client.identity, client.externalHosts)
    guard
      let call = server.call(
        method.path, by: bridged, requestID: reply.request.id, on: reply.eventLoop)
    else {
      throw .notImplemented(
        "\(method.path) is a streaming method: call it with gRPC, or use /v1/stream/<log>")
    }
    var connect = try ConnectCall(method, call, reply)
    if connect.isJSON, method.path == LogMethod.erase.path {
      connect.probe = server.call(
        method.path, by: bridged, requestID: reply.request.id, on: reply.eventLoop)
    }
    if bodyBytes ?? .max > Self.maxUncheckedBytes, let refusal = call.refusal {
      throw OperationError(refusal)
    }
    let limit: Int = call.maxRequestBytes * (connect.isJSON ? Self.maxJSONGrowth : 1)
    if let bodyBytes, bodyBytes > limit {
      throw OperationError(FramingError.messageTooLarge(size: bodyBytes, limit: limit).status)
    }
    return connect
  }

  /// By default, methods stay closed to clients that this port admits and the gRPC port does not.
  private func obstacle(for client: HTTPClient) -> String? {
    switch access {
    case .off: "this server serves methods only with gRPC: http.methods is off"
    case .auto where !client.usesTLS: "methods need TLS, as with gRPC, unless http.methods is on"
    case .auto where needsCertificate && client.identity == nil:
      "methods need a client certificate, as with gRPC, unless http.methods is on"
    case .auto, .on: nil
    }
  }

  private static func method(at path: String) throws(OperationError) -> ProtobufSchema.Method {
    let all: [ProtobufSchema.Method] = ProtobufSchema.published.methods
    if let found = all.first(where: { $0.path == path }) { return found }
    let advice: String? = Nearest.misspelt(as: path, among: all.map(\.path)).map {
      "did you mean \($0)?"
    }
    throw OperationError(
      reason: .noPage, as: .unimplemented,
      "there is no method \(path): \(advice ?? "/v1/openapi.json lists them")")
  }
}

extension HTTPRequest {
  /// Whether the path is in the package of log.proto. The methods that servers call on each other are not.
  var isForMethod: Bool { path.utf8.starts(with: "/log.v1.".utf8) }
}
