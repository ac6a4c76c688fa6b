import GRPCWire
package import NIOCore

extension RPCServer {
  /// Makes a call for a client of another port; nil if no unary method has this path.
  /// - Parameter eventLoop: the current one, of the server's group.
  package func call(
    _ path: String, by client: BridgedCall.Client, requestID: String, on eventLoop: any EventLoop
  ) -> BridgedCall? {
    guard let bound = loops.first(where: { $0.eventLoop === eventLoop }) else {
      preconditionFailure("call on an event loop outside the server's group")
    }
    guard let route = Array(path.utf8).withUnsafeBytes(router.route), route.method.shape == .unary
    else { return nil }
    return BridgedCall(route, by: client, requestID: requestID, on: bound.value)
  }
}
