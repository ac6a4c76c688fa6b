import KafkaWire
import LogAPI
import LogOperations

/// The requests that create, grow, truncate and delete topics.
enum TopicHandlers {
  static func add(to routes: inout KafkaRoutes) {
    routes.add(create)
    routes.add(grow)
    routes.add(delete)
    routes.add(truncate)
    ConfigHandlers.add(to: &routes)
  }

  private static func create(
    _ request: KafkaCreateTopicsRequest, _ call: KafkaCall<KafkaCreateTopicsResponse>
  ) {
    typealias Created = KafkaCreateTopicsResponse.Topic
    guard var batch = TopicBatch<_, Created>(call, count: request.topics.count, itemBytes: 8 << 10)
    else { return }
    let (permits, replicas) = (call.callerPermits, Int16(clamping: call.loop.brokerCount))
    for topic in request.topics {
      batch.add(topic.name, needs: .createLog) { topics throws(TopicError) -> Created in
        let (partitions, config) = try await topics.create(topic)
        var created: Created = Created()
        guard permits("describe", topic.name) else { return created }
        (created.numPartitions, created.replicationFactor) = (Int32(partitions), replicas)
        created.configs = TopicSetting.all.map { setting in
          let source: Int8 =
            config.isSet(setting) ? ConfigHandlers.source.topic : ConfigHandlers.source.default
          return .init {
            ($0.name, $0.value, $0.configSource) = (setting.name, config[setting], source)
          }
        }
        return created
      }
    }
    batch.run(isDryRun: request.validateOnly) { [core = call.loop.core] outcomes in
      let topics: [Created] = zip(request.topics, outcomes).map { topic, outcome in
        var answer: Created = (try? outcome.get()) ?? Created()
        (answer.name, answer.errorCode, answer.errorMessage) = (
          topic.name, outcome.code, outcome.message
        )
        // Only now has a follower applied the creation.
        if outcome.code == .none {
          answer.topicId = core.log(topic: topic.name, partition: 0)?.topicID ?? .zero
        }
        return answer
      }
      return KafkaCreateTopicsResponse { $0.topics = topics }
    }
  }

  private static func grow(
    _ request: KafkaCreatePartitionsRequest, _ call: KafkaCall<KafkaCreatePartitionsResponse>
  ) {
    guard var batch = TopicBatch<_, Void>(call, count: request.topics.count) else { return }
    for topic in request.topics {
      batch.add(topic.name, needs: .updateLog, .createLog) { topics throws(TopicError) in
        try await topics.grow(topic)
      }
    }
    batch.run(isDryRun: request.validateOnly) { outcomes in
      let results: [KafkaCreatePartitionsResponse.Topic] = zip(request.topics, outcomes).map {
        topic, outcome in
        .init {
          ($0.name, $0.errorCode, $0.errorMessage) = (topic.name, outcome.code, outcome.message)
        }
      }
      return KafkaCreatePartitionsResponse { $0.results = results }
    }
  }

  private static func delete(
    _ request: KafkaDeleteTopicsRequest, _ call: KafkaCall<KafkaDeleteTopicsResponse>
  ) {
    let asked: [KafkaDeleteTopicsRequest.Topic] =
      request.topics + request.topicNames.map { name in .init { $0.name = name } }
    guard asked.contains(where: { $0.topicId != .zero }) else {
      return delete(asked, call, unlessBehind: nil)
    }
    call.loop.service.catchUp { refusal in
      call.map(asked) { topic -> KafkaDeleteTopicsRequest.Topic in
        guard topic.topicId != .zero else { return topic }
        return .init {
          ($0.name, $0.topicId) = (call.loop.core.topic(id: topic.topicId), topic.topicId)
        }
      } then: {
        delete($0, call, unlessBehind: refusal)
      }
    }
  }

  /// - Parameter asked: an id has the name of its topic, if there is one.
  private static func delete(
    _ asked: [KafkaDeleteTopicsRequest.Topic], _ call: KafkaCall<KafkaDeleteTopicsResponse>,
    unlessBehind refusal: OperationError?
  ) {
    guard var batch = TopicBatch<_, Void>(call, count: asked.count) else { return }
    for topic in asked {
      guard let name = topic.name else {
        batch.refuse(refusal.map { TopicError($0) } ?? .unknownID)
        continue
      }
      batch.add(name, needs: .deleteLog) { topics throws(TopicError) in
        try await topics.delete(name, id: topic.topicId)
      }
    }
    batch.run { outcomes in
      let results: [KafkaDeleteTopicsResponse.Topic] = zip(asked, outcomes).map { topic, outcome in
        var result: KafkaDeleteTopicsResponse.Topic = .init {
          ($0.topicId, $0.errorCode) = (topic.topicId, outcome.code)
        }
        // A denial must not tell the name that an id stands for.
        if topic.topicId == .zero || outcome.code != .topicAuthorizationFailed {
          (result.name, result.errorMessage) = (topic.name, outcome.message)
        }
        return result
      }
      return KafkaDeleteTopicsResponse { $0.responses = results }
    }
  }

  private static func truncate(
    _ request: KafkaDeleteRecordsRequest, _ call: KafkaCall<KafkaDeleteRecordsResponse>
  ) {
    let count = request.topics.reduce(0) { $0 + $1.partitions.count }
    guard var batch = TopicBatch<_, Int64>(call, count: count) else { return }
    for topic in request.topics {
      for partition in topic.partitions {
        batch.add(topic.name, partition: partition.partitionIndex, needs: .truncateLog) {
          topics throws(TopicError) in
          try await topics.truncate(topic.name, partition.partitionIndex, before: partition.offset)
        }
      }
    }
    batch.run { outcomes in
      var (response, rest) = (KafkaDeleteRecordsResponse(), outcomes[...])
      for topic in request.topics {
        let partitions = zip(topic.partitions, rest).map { partition, outcome in
          // Clients send this request to a partition's leader, not to the controller.
          KafkaDeleteRecordsResponse.Partition {
            ($0.partitionIndex, $0.lowWatermark) = (
              partition.partitionIndex, (try? outcome.get()) ?? -1
            )
            $0.errorCode = outcome.code == .notController ? .notLeaderOrFollower : outcome.code
          }
        }
        rest.removeFirst(partitions.count)
        response.topics.append(.init(name: topic.name, partitions: partitions))
      }
      return response
    }
  }
}
