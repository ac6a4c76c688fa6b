import ReplicaAccess
import KafkaWire
import LogAPI
import LogOperations
import LogState

/// The items of one administrative request. Each is authorized, and succeeds or fails, on its own.
struct TopicBatch<Response: KafkaResponse, Value: Sendable> {
  typealias Outcome = Result<Value, TopicError>
  typealias Work = @Sendable (TopicAdministrator) async throws(TopicError) -> Value
  /// It gets the group's escaped name.
  typealias GroupWork = @Sendable (TopicAdministrator, String) async throws(TopicError) -> Value

  /// The target is what the item changes.
  private typealias Checked = (work: Result<Work, TopicError>, target: String?)

  private enum Item {
    case known(Result<Work, TopicError>)
    case group(id: String, isChange: Bool, GroupWork)
    case unchecked(topic: String, partition: Int32?, needs: [LogMethod], Work)
  }

  /// So many items run at once, and may share a write to the disk. A truncation changes one log, the others up to 1,000.
  private static var width: Int { Response.self == KafkaDeleteRecordsResponse.self ? 48 : 8 }

  private let call: KafkaCall<Response>
  private var items: [Item] = []

  /// Nil if there is no memory for the request. The connection is then closed.
  /// - Parameter itemBytes: memory for an item and its answer.
  init?(_ call: KafkaCall<Response>, count: Int, itemBytes: Int = 2 << 10) {
    guard call.reserve(count * itemBytes) else {
      call.closeConnection("no memory for a request for \(count) topics or partitions")
      return nil
    }
    self.call = call
  }

  mutating func add(
    _ topic: String, partition: Int32? = nil, needs methods: LogMethod..., work: @escaping Work
  ) {
    items.append(.unchecked(topic: topic, partition: partition, needs: methods, work))
  }

  mutating func add(known value: Value) { items.append(.known(.success({ _ in value }))) }

  mutating func add(group id: String, isChange: Bool, work: @escaping GroupWork) {
    items.append(.group(id: id, isChange: isChange, work))
  }

  mutating func refuse(_ error: TopicError) { items.append(.known(.failure(error))) }

  /// Runs the items, and responds.
  /// - Parameter response: gets the outcomes in the order of the items.
  func run(isDryRun: Bool = false, _ response: @escaping @Sendable ([Outcome]) -> Response) {
    call.map(items, check) { run($0, isDryRun: isDryRun, response) }
  }

  private func check(_ item: Item) -> Checked {
    switch item {
    case .known(let work): return (work, nil)
    case .group(let id, let isChange, let work):
      guard let name = KafkaGroupName.escaping(id) else {
        let rule: String = "a group's id has 1 to \(KafkaGroupName.maxBytes) bytes"
        return (.failure(TopicError(.invalidRequest, rule)), nil)
      }
      guard call.authorize("group", on: name) else {
        let denial: String = call.denial(of: "group", on: name)
        return (.failure(TopicError(.groupAuthorizationFailed, denial)), nil)
      }
      let bound: Work = { administrator throws(TopicError) in try await work(administrator, name) }
      return (.success(bound), isChange ? "the group \"\(name)\"" : nil)
    case .unchecked(let topic, let partition, let methods, let work):
      guard LogName.isValid(topic) else {
        return (
          .failure(TopicError(.invalidTopicException, "a topic name has \(LogName.rule)")), nil
        )
      }
      if let action = methods.first(where: { !call.authorize($0, on: topic) })?.action {
        let denial = OperationError.aclDenied(subject: call.subject, action: action, object: topic)
        return (.failure(TopicError(.topicAuthorizationFailed, denial.message)), nil)
      }
      let target = (partition.map { "partition \($0) of " } ?? "") + "the topic \"\(topic)\""
      return (.success(work), methods == [.describeLog] ? nil : target)
    }
  }

  /// Refuses all changes of a topic or partition that has several: they have no order, and each may rewrite all partitions.
  private static func refusingRepeats(_ items: [Checked]) -> [Result<Work, TopicError>] {
    var counts: [String: Int] = [:]
    for case (_, let target?) in items { counts[target, default: 0] += 1 }
    return items.map { work, target in
      guard let target, counts[target] != 1 else { return work }
      return .failure(TopicError(.invalidRequest, "the request has \(target) more than once"))
    }
  }

  private func run(
    _ checked: [Checked], isDryRun: Bool, _ response: @escaping @Sendable ([Outcome]) -> Response
  ) {
    let administrator = TopicAdministrator(
      core: call.loop.core, requester: call.forwardingRequester,
      defaultPartitions: Int32(call.loop.defaultPartitions), isDryRun: isDryRun)
    call.respond(after: {
      let items: [Result<Work, TopicError>] = Self.refusingRepeats(checked)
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
