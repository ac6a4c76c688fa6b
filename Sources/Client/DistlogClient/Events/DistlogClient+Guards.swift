internal import LogAPI
internal import Protobuf

/// An idempotent producer for single calls.
///
/// A guarded write that is repeated after a lost response would conflict with itself. With a producer's sequence number, the
/// leader recognizes the repeat before it looks at the guard. But a write may wait for the index, and a later one of the same
/// producer could overtake it. So each call has a producer to itself: it takes an idle one or registers a new one, and no task
/// waits for another.
///
/// Invariant: no request of an idle producer with `sequence` is in the log, or on its way there.
struct CallProducer: Sendable {
  let identity: ProduceStream.Identity
  var sequence: UInt64 = 0
}

extension DistlogClient {
  /// Appends records as one atomic batch to an indexed log, if all guards hold. Repeats the request after a lost connection or a
  /// change of leader, and the records are stored once.
  ///
  /// Throws an error with the reason CONFLICT if a guard's key or tag has a newer record, whose offset is in `metadata`, and with
  /// GUARD_STALE if the log can no longer tell. After both, read the history again. A log without an index gives NOT_INDEXED.
  @discardableResult
  public func produce(
    _ records: [Record], to log: String, guards: [Guard]
  ) async throws(DistlogError) -> Acknowledgement {
    let batch: ProduceBatch = ProduceBatch(log: try Self.target(log))
    batch.guards = guards
    return try await produce(records, in: batch, isIdempotent: true)
  }

  package func write(_ batch: ProduceBatch, isIdempotent: Bool) async throws(DistlogError)
    -> Acknowledgement
  {
    try await write([batch], by: .produce, isIdempotent: isIdempotent)[0]
  }

  /// Sends batches in one call of Produce, which takes one, or of ProduceAll.
  func write(
    _ batches: [ProduceBatch], by method: LogMethod, isIdempotent: Bool
  ) async throws(DistlogError) -> [Acknowledgement] {
    let limit: ContinuousClock.Instant = .now + configuration.timeout
    guard isIdempotent else { return try await send(batches, by: method, as: nil, before: limit) }
    while true {
      var producer: CallProducer = try await takeProducer(before: limit)
      // An attempt that is in doubt may still arrive, and use the sequence number.
      var isReusable: Bool = true
      defer { if isReusable { idleProducers.read { [producer] in $0.append(producer) } } }
      do throws(DistlogError) {
        let written: [Acknowledgement] = try await send(
          batches, by: method, as: producer, before: limit
        ) { isReusable = false }
        if !written.contains(where: \.idsExist) {
          producer.sequence += batches.reduce(0) { $0 + UInt64($1.count) }
        }
        return written
      } catch {
        // Servers remember only so many producers, and a restore takes their sequences back.
        let isForgotten: Bool = [.producerUnknown, .producerFenced, .sequenceGap].contains(
          ErrorReason(error.reason))
        if isForgotten || error.isOutcomeUnknown { isReusable = false }
        guard isForgotten, .now < limit else { throw error }
      }
    }
  }

  private func takeProducer(before limit: ContinuousClock.Instant) async throws(DistlogError)
    -> CallProducer
  {
    if let idle = idleProducers.read({ $0.popLast() }) { return idle }
    return CallProducer(identity: try await initProducer("", before: limit))
  }

  /// - Parameter inDoubt: called after each attempt with an unknown outcome.
  private func send(
    _ batches: [ProduceBatch], by method: LogMethod, as producer: CallProducer?,
    before limit: ContinuousClock.Instant, inDoubt: () -> Void = {}
  ) async throws(DistlogError) -> [Acknowledgement] {
    var writer: WireWriter = WireWriter()
    for (place, batch) in batches.enumerated() {
      batch.complete(as: place == 0 ? producer?.identity : nil, sequence: producer?.sequence ?? 0)
      batch.withUnsafeBytes {
        if method == .produce { writer.raw($0) } else { writer.bytes(1, $0, always: true) }
      }
    }
    func call<Response: ProtobufMessage>() async throws(DistlogError) -> Response {
      try await callLeader(path: method.path, writer.bytes(), isRepeatable: false, before: limit) {
        inDoubt()
        return producer != nil
      }
    }
    let responses: [ProduceResponse]
    if method == .produce {
      responses = [try await call() as ProduceResponse]
    } else {
      responses = (try await call() as ProduceAllResponse).responses
    }
    guard responses.count == batches.count else {
      var error: DistlogError = .unexpectedResponse(
        "\(responses.count) acknowledgements for \(batches.count) logs")
      error.setOutcome(isUnknown: true)
      throw error
    }
    return try zip(responses, batches).map { pair throws(DistlogError) in
      try Acknowledgement(pair.0, to: pair.1)
    }
  }
}
