import KafkaWire

/// The handler of each kind of request, for one event loop.
struct KafkaRoutes {
  /// Decodes the body of a request, opens its call on the connection, and runs the handler.
  typealias Route = (RequestHeader, inout KafkaReader, KafkaConnection) throws(KafkaWireError) ->
    Void

  /// Estimated memory for a decoded array element and its part of the response.
  private static let elementBytes = 128

  let loop: KafkaLoop
  private var routes: [APIKey: Route] = [:]

  init(_ loop: KafkaLoop) {
    self.loop = loop
    ClusterHandlers(loop).add(to: &self)
    ProduceHandlers(loop).add(to: &self)
    FetchHandlers(loop).add(to: &self)
    TopicHandlers(loop).add(to: &self)
    GroupHandlers(loop).add(to: &self)
  }

  subscript(api: APIKey) -> Route? { routes[api] }

  mutating func add<Request: KafkaRequest>(
    _ handler: @escaping (Request, KafkaCall<Request.Response>) -> Void
  ) {
    let loop = loop
    // Swift 6.3 crashes if this is a closure literal.
    func route(_ header: RequestHeader, _ reader: inout KafkaReader, _ connection: KafkaConnection)
      throws(KafkaWireError)
    {
      let size = reader.remaining
      let request = try Request(from: &reader, version: header.apiVersion)
      let call = KafkaCall<Request.Response>(Request.api, header, loop, connection)
      connection.opened(call)
      guard call.reserve(size + reader.elementCount * Self.elementBytes) else {
        return connection.close(.outOfMemory)
      }
      handler(request, call)
    }
    routes[Request.api] = route
  }
}
