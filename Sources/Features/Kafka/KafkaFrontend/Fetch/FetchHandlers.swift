import KafkaWire
import LogOperations

/// The requests that read partitions.
enum FetchHandlers {
  static func add(to routes: inout KafkaRoutes) {
    routes.add(fetch)
    routes.add(listOffsets)
    routes.add(offsetForLeaderEpoch)
  }

  private static func fetch(_ request: KafkaFetchRequest, _ call: KafkaCall<KafkaFetchResponse>) {
    let counts: [Int] =
      request.topics.map(\.partitions.count) + request.forgottenTopicsData.map(\.partitions.count)
    guard call.admit(partitionCounts: counts),
      let isolation = Self.isolation(request.isolationLevel, call)
    else { return }
    let session: FetchSession = call.connectionState(FetchSession.self) {
      FetchSession(call.loop, call.connectionMemory)
    }
    if let refusal = session.admit(request, isolation, hasTopicIDs: call.version >= 13) {
      return call.respond(KafkaFetchResponse { $0.errorCode = refusal })
    }
    ReplicaSelector.of(call).begin(call) {
      session.update(by: request, call) { FetchCall(request, call, session, named: $0).begin() }
    }
  }

  private static func listOffsets(
    _ request: KafkaListOffsetsRequest, _ call: KafkaCall<KafkaListOffsetsResponse>
  ) {
    guard call.admit(partitionCounts: request.topics.map(\.partitions.count)),
      let isolation = Self.isolation(request.isolationLevel, call)
    else { return }
    ListOffsetsCall(request, isolation, call).begin()
  }

  private static func offsetForLeaderEpoch(
    _ request: KafkaOffsetForLeaderEpochRequest,
    _ call: KafkaCall<KafkaOffsetForLeaderEpochResponse>
  ) {
    guard call.admit(partitionCounts: request.topics.map(\.partitions.count)) else { return }
    EpochEndCall(request, call).begin()
  }

  /// Closes the connection if the level is unknown. Kafka has no error code for that.
  private static func isolation(_ level: Int8, _ call: AnyKafkaCall) -> IsolationLevel? {
    if let known = IsolationLevel(rawValue: level) { return known }
    call.closeConnection("the isolation level must be 0 or 1, not \(level)")
    return nil
  }
}
