import KafkaWire

/// The requests that read partitions.
final class FetchHandlers {
  init(_ loop: KafkaLoop) {}

  func add(to routes: inout KafkaRoutes) {
    routes.add(fetch)
    routes.add(listOffsets)
    routes.add(offsetForLeaderEpoch)
  }

  private func fetch(_ request: KafkaFetchRequest, _ call: KafkaCall<KafkaFetchResponse>) {
    let counts: [Int] =
      request.topics.map(\.partitions.count) + request.forgottenTopicsData.map(\.partitions.count)
    guard call.admit(partitionCounts: counts) else { return }
    let session: FetchSession = call.connectionState(FetchSession.self) {
      FetchSession(call.loop, call.connectionMemory)
    }
    if let refusal = session.admit(request, hasTopicIDs: call.version >= 13) {
      return call.respond(KafkaFetchResponse { $0.errorCode = refusal })
    }
    ReplicaSelector.of(call).begin(call) {
      session.update(by: request, call) { FetchCall(request, call, session, named: $0).begin() }
    }
  }

  private func listOffsets(
    _ request: KafkaListOffsetsRequest, _ call: KafkaCall<KafkaListOffsetsResponse>
  ) {
    guard call.admit(partitionCounts: request.topics.map(\.partitions.count)) else { return }
    ListOffsetsCall(request, call).begin()
  }

  private func offsetForLeaderEpoch(
    _ request: KafkaOffsetForLeaderEpochRequest,
    _ call: KafkaCall<KafkaOffsetForLeaderEpochResponse>
  ) {
    guard call.admit(partitionCounts: request.topics.map(\.partitions.count)) else { return }
    EpochEndCall(request, call).begin()
  }
}
