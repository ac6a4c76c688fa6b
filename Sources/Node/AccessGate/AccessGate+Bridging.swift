package import RPC

extension AccessGate {
  /// Lets a caller that another port has identified call gRPC methods.
  package func client(for caller: Caller, at address: String) -> BridgedCall.Client {
    var client = BridgedCall.Client(
      address: address, authorization: CallerRights(self, rechecking: .success(caller)))
    client.notAfter = caller.notAfter
    return client
  }
}
