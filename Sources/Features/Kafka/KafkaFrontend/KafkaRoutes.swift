import KafkaWire
import LogOperations

/// The handler of each kind of request, for one event loop.
struct KafkaRoutes {
  /// Decodes the body of a request, opens its call on the connection, and runs the handler.
  typealias Route = (RequestHeader, inout KafkaReader, KafkaConnection) throws(KafkaWireError) ->
    Void

  /// Estimated memory for a decoded array element and its part of the response.
  private static let elementBytes = 128

  /// The requests whose answers do not depend on the records that this server has. They need no `AnswerBarrier`.
  private static let skipAnswerBarrier: [APIKey] = [
    .produce, .metadata, .heartbeat, .consumerGroupHeartbeat, .findCoordinator,
  ]

  let loop: KafkaLoop
  private var routes: [APIKey: Route] = [:]

  init(_ loop: KafkaLoop) {
    self.loop = loop
    ClusterHandlers(loop).add(to: &self)
    ProduceHandlers(loop).add(to: &self)
    FetchHandlers.add(to: &self)
    TopicHandlers.add(to: &self)
    GroupHandlers.add(to: &self)
    TransactionHandlers.add(to: &self)
    ACLHandlers.add(to: &self)
    CredentialHandlers.add(to: &self)
  }

  /// Nil for an unknown request or version.
  subscript(header: RequestHeader) -> Route? {
    if let api = header.api, header.isSupported { return routes[api] ?? decline }
    guard header.isOfBroker else { return nil }
    return decline
  }

  mutating func add<Request: KafkaRequest>(
    _ handler: @escaping (Request, KafkaCall<Request.Response>) -> Void
  ) {
    let loop = loop
    // Swift 6.3 crashes if this is a closure literal.
    func route(_ header: RequestHeader, _ reader: inout KafkaReader, _ connection: KafkaConnection)
      throws(KafkaWireError)
    {
      let size = reader.remaining
      let request = try reader.read(Request.self, version: header.apiVersion)
      let call = KafkaCall<Request.Response>(Request.api, header, loop, connection)
      connection.opened(call)
      guard call.reserve(size + reader.elementCount * Self.elementBytes) else {
        return connection.close(.outOfMemory)
      }
      guard !Self.skipAnswerBarrier.contains(Request.api), !loop.service.answers.isOpen else {
        return handler(request, call)
      }
      call.onCancel = loop.service.answers.wait { if !call.isOver { handler(request, call) } }
    }
    routes[Request.api] = route
  }

  /// The response may repeat each element of the request, so another thread builds it.
  private func decline(
    _ header: RequestHeader, _ reader: inout KafkaReader, _ connection: KafkaConnection
  ) {
    guard let api = header.api else { preconditionFailure("the key \(header.apiKey) has a route") }
    let call: KafkaCall<DeclinedResponse> = KafkaCall(api, header, loop, connection)
    connection.opened(call)
    let elements: Int = min(reader.remaining, KafkaReader.maxElements)
    guard call.reserve(2 * reader.remaining + 2 * elements * Self.elementBytes) else {
      return connection.close(.outOfMemory)
    }
    call.inBackground { [reader] () -> Result<DeclinedResponse?, KafkaWireError> in
      var body: KafkaReader = reader
      do throws(KafkaWireError) {
        return .success(try DeclinedResponse.to(api, version: header.apiVersion, &body))
      } catch {
        return .failure(error)
      }
    } then: { result in
      switch result {
      case .success(let response?): call.respond(inBackground: { response })
      case .success(nil): preconditionFailure("\(api.name) is neither served nor declined")
      case .failure(let error):
        connection.close(CloseReason(.malformed, "a \(api.name) request is malformed: \(error)"))
      }
    }
  }
}
