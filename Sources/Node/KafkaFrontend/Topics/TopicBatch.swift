import GroupAccess
import KafkaWire
import LogAPI
import LogOperations

/// The items of one administrative request. Each is authorized, and succeeds or fails, on its own.
struct TopicBatch<Response: KafkaResponse, Value: Sendable> {
  typealias Outcome = Result<Value, TopicError>
  typealias Work = @Sendable (TopicAdministrator) async throws(TopicError) -> Value

  private static var maxItems: Int { 10_000 }
  /// So many items run at once, and may share a write to the disk.
  private static var width: Int { 8 }

  private let call: KafkaCall<Response>
  private var items: [Result<Work, TopicError>] = []
  /// The place of the item that changes a topic or partition.
  private var changes: [String: Int] = [:]

  /// Nil if the request is too large. The connection is then closed.
  /// - Parameter itemBytes: memory for an item and its answer.
  init?(_ call: KafkaCall<Response>, count: Int, itemBytes: Int = 2 << 10) {
    guard count <= Self.maxItems else {
      call.closeConnection(
        "a request for \(count) topics or partitions; the limit is \(Self.maxItems)")
      return nil
    }
    guard call.reserve(count * itemBytes) else {
      call.closeConnection("no memory for a request for \(count) topics or partitions")
      return nil
    }
    self.call = call
  }

  /// Refuses all changes of a topic or partition that has several: they have no order, and each may rewrite all partitions.
  mutating func add(
    _ topic: String, partition: Int32? = nil, needs methods: LogMethod..., work: @escaping Work
  ) {
    guard LogName.isValid(topic) else {
      return refuse(TopicError(.invalidTopicException, "a topic name has \(LogName.rule)"))
    }
    if let action = methods.first(where: { !call.authorize($0, on: topic) })?.action {
      let denial = OperationError.aclDenied(subject: call.subject, action: action, object: topic)
      return refuse(TopicError(.topicAuthorizationFailed, denial.message))
    }
    let target = (partition.map { "partition \($0) of " } ?? "") + "the topic \"\(topic)\""
    if methods != [.describeLog], let earlier = changes.updateValue(items.count, forKey: target) {
      let error = TopicError(.invalidRequest, "the request has \(target) more than once")
      items[earlier] = .failure(error)
      return refuse(error)
    }
    items.append(.success(work))
  }

  mutating func add(known value: Value) { items.append(.success({ _ in value })) }

  mutating func refuse(_ error: TopicError) { items.append(.failure(error)) }

  /// Runs the items, and responds.
  /// - Parameter response: gets the outcomes in the order of the items.
  func run(isDryRun: Bool = false, _ response: @escaping @Sendable ([Outcome]) -> Response) {
    let administrator = TopicAdministrator(
      core: call.loop.core, requester: call.forwardingRequester, logger: call.loop.logger,
      defaultPartitions: Int32(call.loop.defaultPartitions), isDryRun: isDryRun)
    call.respond(after: { [items] in
      let runner = administrator.core.runner
      guard await runner.linearizableEnd() != nil else {
        return response(items.map { $0.flatMap { _ in .failure(TopicError(.noLeaderToAsk)) } })
      }
      let outcomes = await Self.outcomes(of: items, administrator)
      // The client's next Metadata request to this server must show the changes.
      if !isDryRun, !runner.isLeader { _ = await runner.linearizableEnd() }
      return response(outcomes)
    })
  }

  private static func outcomes(
    of items: [Result<Work, TopicError>], _ administrator: TopicAdministrator
  ) async -> [Outcome] {
    await withTaskGroup(of: (Int, Outcome).self) { group in
      let cancelled = TopicError(.operationNotAttempted, "the connection has closed")
      var outcomes = [Outcome](repeating: .failure(cancelled), count: items.count)
      for (place, item) in items.enumerated() where !Task.isCancelled {
        if place >= width, let (done, outcome) = await group.next() { outcomes[done] = outcome }
        group.addTask {
          do throws(TopicError) {
            let work = try item.get()
            return (place, .success(try await work(administrator)))
          } catch {
            return (place, .failure(error))
          }
        }
      }
      for await (done, outcome) in group { outcomes[done] = outcome }
      return outcomes
    }
  }
}
