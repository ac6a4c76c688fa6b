package import LogAPI
package import Protobuf

/// The handlers that `MethodDispatcher` runs. Each feature registers its own.
package struct MethodRouter: Sendable {
  package typealias Handler =
    @Sendable (MethodCall) async throws(OperationError) -> any ProtobufMessage
  package typealias ForwardedHandler =
    @Sendable (_ request: [UInt8], Requester, LogServiceCore) async throws(OperationError) ->
    [UInt8]

  private struct Route<Function: Sendable>: Sendable { let handle: Function }

  private var methods: [LogMethod: Route<Handler>] = [:]
  private var forwarded: [String: Route<ForwardedHandler>] = [:]

  init(with features: [any ServerFeature]) {
    addLogs()
    addProducers()
    addCursors()
    addCluster()
    for feature in features { feature.addMethods(to: &self) }
  }

  func handler(of method: LogMethod) -> Handler? { methods[method]?.handle }
  func handler(ofForwarded path: String) -> ForwardedHandler? { forwarded[path]?.handle }

  /// Adds a handler that decodes the request itself.
  package mutating func add(_ method: LogMethod, serialized handle: @escaping Handler) {
    precondition(methods[method] == nil, "\(method) has two handlers")
    methods[method] = Route(handle: handle)
  }

  /// Adds a function as the handler, such as `GroupChanges.join`.
  /// - Parameter make: makes the value whose function that is, or refuses the call.
  package mutating func add<Target, Request: ProtobufMessage, Response: ProtobufMessage>(
    _ method: LogMethod,
    _ function: @escaping @Sendable (Target) -> (Request) async throws(OperationError) -> Response,
    of make: @escaping @Sendable (MethodCall) async throws(OperationError) -> Target
  ) {
    precondition(Request.self == method.row.request, "\(method) takes another request")
    precondition(Response.self == method.row.response, "\(method) has another response")
    add(method) { (call: MethodCall) async throws(OperationError) -> any ProtobufMessage in
      let request: Request = try Request(request: call.request)
      return try await function(make(call))(request)
    }
  }

  package mutating func add<
    Target: MethodTarget, Request: ProtobufMessage, Response: ProtobufMessage
  >(
    _ method: LogMethod,
    _ function: @escaping @Sendable (Target) -> (Request) async throws(OperationError) -> Response
  ) {
    add(method, function) { (call: MethodCall) async throws(OperationError) -> Target in
      try await Target(call)
    }
  }

  /// Adds the leader's side of a call that another server makes with `MethodDispatcher.anywhere`. It checks the rights itself.
  package mutating func add(forwarded path: String, _ handle: @escaping ForwardedHandler) {
    forwarded[path] = Route(handle: handle)
  }
}
