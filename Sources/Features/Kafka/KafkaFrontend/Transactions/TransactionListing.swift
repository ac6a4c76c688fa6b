import ClusterProtocol
import Expressions
import ReplicaAccess
import KafkaWire
import LogAPI
import LogOperations
import LogState
import TransactionOperations

/// ListTransactions and DescribeTransactions.
enum TransactionListing {
  private typealias Description = KafkaDescribeTransactionsResponse.State

  /// Those of Kafka. One entry ends a transaction here, so the last four never occur.
  private static let states: [String] = [
    "Empty", "Ongoing", "CompleteCommit", "CompleteAbort", "PrepareCommit", "PrepareAbort",
    "PrepareEpochFence", "Dead",
  ]
  /// Memory for an id or a partition in a response, without its name.
  private static let itemBytes: Int = 64

  /// Clients ask all servers, and join the lists.
  static func list(
    _ request: KafkaListTransactionsRequest, _ call: KafkaCall<KafkaListTransactionsResponse>
  ) {
    let wasLeader: Bool = call.loop.core.runner.isLeader
    let read: @Sendable () async -> (response: KafkaListTransactionsResponse, bytes: Int)? = {
      [core = call.loop.core, caller = call.requester] in
      let wanted: [String] = states.filter { state in
        request.stateFilters.isEmpty
          || request.stateFilters.contains { $0.utf8.elementsEqual(state.utf8) }
      }
      let openOnly: Bool = request.durationFilter >= 0 || wanted == ["Ongoing"]
      var listed: [TransactionSummary]?
      if wasLeader {
        listed = try? await core.transactions.list(openOnly: openOnly, by: caller)
      } else if await core.runner.linearizableEnd() != nil {
        // A follower reads too: without a leader, the lists of all servers would be empty.
        listed = []
      }
      guard let all = listed, core.runner.isLeader == wasLeader else { return nil }
      let producers: Set<Int64> = Set(request.producerIdFilters)
      let now: UInt64 = core.clock()
      var response: KafkaListTransactionsResponse = KafkaListTransactionsResponse()
      response.unknownStateFilters = request.stateFilters.filter { filter in
        !states.contains { $0.utf8.elementsEqual(filter.utf8) }
      }
      var bytes: Int = 0
      for found in all where wanted.contains(state(of: found)) {
        let producer: Int64 = Int64(clamping: found.head.producer)
        let age: UInt64 = now - min(now, found.head.started)
        guard producers.isEmpty || producers.contains(producer),
          Int64(age / 1_000_000) > request.durationFilter
        else { continue }
        response.transactionStates.append(
          .init {
            ($0.transactionalId, $0.producerId) = (KafkaGroupName.id(of: found.head.id), producer)
            $0.transactionState = state(of: found)
          })
        bytes += itemBytes + found.head.id.utf8.count
      }
      return (response: response, bytes: bytes)
    }
    call.run(read) { found in
      guard let found, call.reserve(found.bytes) else {
        return call.respond(.init { $0.errorCode = .coordinatorLoadInProgress })
      }
      call.respond(inBackground: {
        filter(found.response, by: request.transactionalIdPattern ?? "")
      })
    }
  }

  private static func filter(_ all: KafkaListTransactionsResponse, by pattern: String)
    -> KafkaListTransactionsResponse
  {
    guard !pattern.isEmpty else { return all }
    guard
      let states = try? RegularExpression(pattern).filter(
        all.transactionStates, by: \.transactionalId)
    else {
      return .init { $0.errorCode = .invalidRegularExpression }
    }
    return .init {
      ($0.unknownStateFilters, $0.transactionStates) = (all.unknownStateFilters, states)
    }
  }

  static func describe(
    _ request: KafkaDescribeTransactionsRequest,
    _ call: KafkaCall<KafkaDescribeTransactionsResponse>
  ) {
    // Each id once, so that a response is no larger than all transactions.
    var seen: Set<[UInt8]> = []
    call.map(request.transactionalIds) { id -> Description? in
      guard seen.insert(Array(id.utf8)).inserted else { return nil }
      let code: KafkaErrorCode = call.refusal(ofTransaction: id) ?? KafkaErrorCode.none
      return Description { ($0.transactionalId, $0.errorCode) = (id, code) }
    } then: { all in
      complete(all.compactMap { $0 }, call)
    }
  }

  /// Looks up the ids that have no error yet, and responds.
  private static func complete(
    _ asked: [Description], _ call: KafkaCall<KafkaDescribeTransactionsResponse>
  ) {
    let places: [Int] = asked.indices.filter { asked[$0].errorCode == KafkaErrorCode.none }
    let failure: @Sendable (KafkaErrorCode) -> KafkaDescribeTransactionsResponse = { code in
      var response: KafkaDescribeTransactionsResponse = .init { $0.transactionStates = asked }
      for place in places { response.transactionStates[place].errorCode = code }
      return response
    }
    guard !places.isEmpty else { return call.respond(failure(.none), elements: asked.count) }
    call.respondFromRead(or: failure) { [core = call.loop.core, caller = call.requester] in
      let names: [String] = places.map { KafkaGroupName.escaping(asked[$0].transactionalId) ?? "" }
      guard let all = try? await core.transactions.describe(names, by: caller) else { return nil }
      var response: KafkaDescribeTransactionsResponse = failure(.transactionalIdNotFound)
      var bytes: Int = asked.count * itemBytes
      for case (let place, let found?) in zip(places, all) {
        response.transactionStates[place] = description(of: found)
        for log in found.logs { bytes += itemBytes + log.utf8.count }
      }
      return (response: response, bytes: bytes)
    }
  }

  private static func description(of found: TransactionSummary) -> Description {
    var byTopic: [String: [Int32]] = [:]
    for log in found.logs {
      let (topic, partition): (String, Int32) = LogName.split(log)
      byTopic[topic, default: []].append(partition)
    }
    var new: Description = Description()
    (new.transactionalId, new.transactionState) = (
      KafkaGroupName.id(of: found.head.id), state(of: found)
    )
    (new.producerId, new.producerEpoch) = (
      Int64(clamping: found.head.producer), Int16(clamping: found.head.epoch)
    )
    new.transactionTimeoutMs = Int32(clamping: found.head.timeoutMs)
    if found.head.status == .open {
      new.transactionStartTimeMs = Int64(found.head.started / 1_000_000)
    }
    new.topics = byTopic.sorted { $0.key < $1.key }.map {
      KafkaTopic<Int32>(name: $0.key, partitions: $0.value.sorted())
    }
    return new
  }

  private static func state(of found: TransactionSummary) -> String {
    switch found.head.status {
    case .empty: "Empty"
    case .open: "Ongoing"
    case .committed: "CompleteCommit"
    case .aborted: "CompleteAbort"
    }
  }
}
