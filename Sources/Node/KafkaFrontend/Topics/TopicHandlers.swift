import KafkaWire
import LogAPI

/// The requests that create, grow, truncate and delete topics.
final class TopicHandlers {
  init(_ loop: KafkaLoop) {}

  func add(to routes: inout KafkaRoutes) {
    routes.add(create)
    routes.add(grow)
    routes.add(delete)
    routes.add(truncate)
    ConfigHandlers.add(to: &routes)
  }

  private func create(
    _ request: KafkaCreateTopicsRequest, _ call: KafkaCall<KafkaCreateTopicsResponse>
  ) {
    guard var batch = TopicBatch<_, Void>(call, count: request.topics.count) else { return }
    for topic in request.topics {
      batch.add(topic.name, needs: .createLog) { topics throws(TopicError) in
        try await topics.create(topic)
      }
    }
    batch.run(isDryRun: request.validateOnly) { outcomes in
      KafkaCreateTopicsResponse(
        topics: zip(request.topics, outcomes).map {
          .init(name: $0.name, errorCode: $1.code, errorMessage: $1.message)
        })
    }
  }

  private func grow(
    _ request: KafkaCreatePartitionsRequest, _ call: KafkaCall<KafkaCreatePartitionsResponse>
  ) {
    guard var batch = TopicBatch<_, Void>(call, count: request.topics.count) else { return }
    for topic in request.topics {
      batch.add(topic.name, needs: .updateLog, .createLog) { topics throws(TopicError) in
        try await topics.grow(topic)
      }
    }
    batch.run(isDryRun: request.validateOnly) { outcomes in
      KafkaCreatePartitionsResponse(
        results: zip(request.topics, outcomes).map {
          .init(name: $0.name, errorCode: $1.code, errorMessage: $1.message)
        })
    }
  }

  private func delete(
    _ request: KafkaDeleteTopicsRequest, _ call: KafkaCall<KafkaDeleteTopicsResponse>
  ) {
    guard var batch = TopicBatch<_, Void>(call, count: request.topicNames.count) else { return }
    for name in request.topicNames {
      batch.add(name, needs: .deleteLog) { topics throws(TopicError) in
        try await topics.delete(name)
      }
    }
    batch.run { outcomes in
      KafkaDeleteTopicsResponse(
        responses: zip(request.topicNames, outcomes).map { .init(name: $0, errorCode: $1.code) })
    }
  }

  private func truncate(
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
          KafkaDeleteRecordsResponse.Partition(
            partitionIndex: partition.partitionIndex, lowWatermark: (try? outcome.get()) ?? -1,
            errorCode: outcome.code == .notController ? .notLeaderOrFollower : outcome.code)
        }
        rest.removeFirst(partitions.count)
        response.topics.append(.init(name: topic.name, partitions: partitions))
      }
      return response
    }
  }
}
