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
    guard call.admit(partitionCounts: request.topics.map(\.partitions.count)) else { return }
    // Sessions are declined. A request that continues one would name only the partitions that have changed.
    guard request.sessionEpoch <= 0 else {
      return call.respond(KafkaFetchResponse(errorCode: .fetchSessionIdNotFound))
    }
    if WideFetch.isNeeded(for: request) { return WideFetch(request, call).begin() }
    FetchCall(request, call, then: call.respond).begin()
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
