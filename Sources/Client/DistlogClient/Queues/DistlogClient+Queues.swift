internal import LogAPI
internal import Protobuf

extension DistlogClient {
  /// Creates a worker for a queue, which must exist. It takes jobs when it is run.
  public func queue(
    _ name: String, _ options: QueueWorker.Options = .init()
  ) throws(DistlogError) -> QueueWorker {
    QueueWorker(pool: try QueuePool(self, queue: name, options))
  }

  /// Creates a queue: a log that forgets a record when a worker has handled it.
  ///
  /// - Parameters:
  ///   - name: as for a log. If a log has it, the error has the reason LOG_EXISTS.
  ///   - options: the queue's settings.
  ///   - contentType: what the jobs' values are, for their readers. It cannot be changed later.
  ///   - ifNotExists: whether an existing queue counts as success, unless it differs in a given setting.
  @discardableResult
  public func createQueue(
    _ name: String, _ options: QueueOptions = .init(), contentType: String = "",
    ifNotExists: Bool = false
  ) async throws(DistlogError) -> QueueDescription {
    var request = CreateQueueRequest()
    (request.queue, request.config, request.ifNotExists) = (name, try options.config(), ifNotExists)
    request.config?.contentType = contentType
    return QueueDescription(try await callQueues(.createQueue, request, isRepeatable: ifNotExists))
  }

  /// Changes the settings that `options` names, also for running workers.
  @discardableResult
  public func updateQueue(
    _ name: String, _ options: QueueOptions
  ) async throws(DistlogError) -> QueueDescription {
    try await updateQueue(name, config: options.config())
  }

  /// Gives workers no further jobs. Running jobs go on, and producers can add jobs.
  @discardableResult
  public func pauseQueue(_ name: String) async throws(DistlogError) -> QueueDescription {
    try await setQueue(name, isPaused: true)
  }

  /// Ends a pause.
  @discardableResult
  public func resumeQueue(_ name: String) async throws(DistlogError) -> QueueDescription {
    try await setQueue(name, isPaused: false)
  }

  /// Returns a queue's settings and counts. Throws an error with the reason NOT_A_QUEUE for any other log.
  public func describeQueue(_ name: String) async throws(DistlogError) -> QueueDescription {
    var request = DescribeQueueRequest()
    request.queue = name
    return QueueDescription(try await callQueues(.describeQueue, request, isRepeatable: true))
  }

  /// Returns the queues whose names start with `prefix` and that the access rules let this client describe, by name.
  public func queues(prefix: String = "") async throws(DistlogError) -> [QueueDescription] {
    var request = ListQueuesRequest()
    request.prefix = prefix
    var queues: [QueueDescription] = []
    while true {
      let page: ListQueuesResponse = try await callQueues(.listQueues, request, isRepeatable: true)
      queues += page.queues.map { QueueDescription($0) }
      guard page.more, let last = page.queues.last?.name, last > request.after else {
        return queues
      }
      request.after = last
    }
  }

  /// Permanently deletes a queue with its jobs. Its workers end with an error. Unlike `deleteLog`, it refuses other logs.
  public func deleteQueue(_ name: String) async throws(DistlogError) {
    _ = try await describeQueue(name)
    try await deleteLog(name)
  }

  private func setQueue(_ name: String, isPaused: Bool) async throws(DistlogError)
    -> QueueDescription
  {
    var config = QueueConfig()
    config.paused = Toggle(isPaused)
    return try await updateQueue(name, config: config)
  }

  private func updateQueue(_ name: String, config: QueueConfig) async throws(DistlogError)
    -> QueueDescription
  {
    var request = UpdateQueueRequest()
    (request.queue, request.config) = (name, config)
    return QueueDescription(try await callQueues(.updateQueue, request, isRepeatable: true))
  }

  func callQueues<Response: ProtobufMessage>(
    _ method: LogMethod, _ request: some ProtobufMessage, isRepeatable: Bool,
    longPoll: Duration? = nil
  ) async throws(DistlogError) -> Response {
    try await callLeader(
      path: method.path, request.serialized(), isRepeatable: isRepeatable, longPoll: longPoll)
  }
}
