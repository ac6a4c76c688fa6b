import KafkaWire

/// The requests that read partitions.
final class FetchHandlers {
  /// Maximum number of partitions in one request. Each is looked up and authorized on the event loop.
  static let maxPartitions = 10_000

  init(_ loop: KafkaLoop) {}

  func add(to routes: inout KafkaRoutes) {
    routes.add(fetch)
    routes.add(listOffsets)
    routes.add(offsetForLeaderEpoch)
  }

  private func fetch(_ request: KafkaFetchRequest, _ call: KafkaCall<KafkaFetchResponse>) {
    guard admit(request.topics.map(\.partitions.count), call) else { return }
    // Sessions are declined. A request that continues one would name only the partitions that have changed.
    guard request.sessionEpoch <= 0 else {
      return call.respond(KafkaFetchResponse(errorCode: .fetchSessionIdNotFound))
    }
    FetchCall(request, call).begin()
  }

  private func listOffsets(
    _ request: KafkaListOffsetsRequest, _ call: KafkaCall<KafkaListOffsetsResponse>
  ) {
    guard admit(request.topics.map(\.partitions.count), call) else { return }
    ListOffsetsCall(request, call).begin()
  }

  private func offsetForLeaderEpoch(
    _ request: KafkaOffsetForLeaderEpochRequest,
    _ call: KafkaCall<KafkaOffsetForLeaderEpochResponse>
  ) {
    guard admit(request.topics.map(\.partitions.count), call) else { return }
    EpochEndCall(request, call).begin()
  }

  /// - Parameter counts: of the partitions of each topic.
  private func admit<Response>(_ counts: [Int], _ call: KafkaCall<Response>) -> Bool {
    let count = counts.reduce(0) { $0 + max(1, $1) }
    if count > Self.maxPartitions {
      call.closeConnection("a request for \(count) partitions; the limit is \(Self.maxPartitions)")
    }
    return count <= Self.maxPartitions
  }
}
