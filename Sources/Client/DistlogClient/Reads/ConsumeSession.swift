internal import LogAPI
internal import NIOCore
internal import Protobuf
internal import RPC

/// A read that survives lost connections: it reconnects and continues at the next offset, without gaps or duplicates.
/// Use it from one task at a time. The read ends when the last reference to this object is released.
package final class ConsumeSession {
  /// A time in which no server sends anything for this read.
  private struct Outage {
    var start = NIODeadline.now()
    /// Number of servers that failed.
    var failures = 0
    /// Whether `onReconnect` was called.
    var isReported = false
    /// Whether the wait for a new access token was reported.
    var isWaitReported = false
    /// Whether a server has found no leader to ask, or has waited for one in silence.
    var lacksLeader: Bool = false
  }

  private let resolver: Resolver
  var warnings: Warnings { resolver.warnings }
  private let timeout: Duration
  /// What is left to read. It changes when the log turns out to be a topic.
  package private(set) var options: ConsumeOptions
  private var stream: ConsumeStream?
  /// The channel to the server of the latest attempt.
  private var channel: RPCChannel?
  private var hasEnded = false
  private var hasConnected = false
  /// The guard of a backward read's first batch. After a reconnection, the server would report the lowered stop.
  private var firstGuard: Guard?
  /// Whether `stream` is at the leader only to get the first position of a read of several logs.
  private var awaitsPosition = false
  /// The object of the bucket that servers have failed to read since the last record. Heartbeats do not end that outage.
  private var unreadable: (object: String, since: ContinuousClock.Instant)?
  /// Why the batches so far may lack records. The read throws this after its last batch.
  package private(set) var shortfall: DistlogError?
  /// Called once per outage, before the next attempt to reconnect, with the error and the position to continue at. Not
  /// called for an expired access token, because mostly there is a new one.
  package var onReconnect: (@Sendable (DistlogError, ConsumeOptions.Start) -> Void)?

  /// How long a server may send nothing before the read tries another server. Normally half of `timeout`; the other
  /// half is for the next server.
  private var maxSilence: Duration { max(timeout / 2, .milliseconds(600)) }
  /// Number of heartbeats that the server sends per `maxSilence`. With three, one late heartbeat does no harm.
  private static let heartbeatsPerSilence = 3
  /// For a read that stops: heartbeats name the transaction that it waits for, so a long timeout must not delay them.
  private static let maxHeartbeatInterval: Duration = .seconds(2)
  /// For a filtered read: heartbeats tell it that other records have passed, and somebody may wait for its cursor.
  private static let maxProgressInterval: Duration = .milliseconds(500)

  init(_ options: ConsumeOptions, resolver: Resolver, timeout: Duration) {
    self.options = options
    if options.logs.isEmpty, !options.position.isEmpty { self.options.readsAllPartitions = true }
    if options.isBackward, options.stop == .never { self.options.stop = .end }
    if options.after != nil { self.options.wantsGuard = true }
    if self.options.wantsGuard { self.options.isLinearizable = true }
    self.resolver = resolver
    self.timeout = timeout
  }

  deinit { stream?.cancel() }

  /// The position at which a new read would continue, if all batches received so far were consumed.
  package var start: ConsumeOptions.Start {
    var resumed = options
    if let stream { resumed.resume(at: stream.position) }
    return resumed.start
  }

  /// Connects and resolves the start position, so that the read includes all records written from now on.
  package func begin(
    isolation actor: isolated (any Actor)? = #isolation
  ) async throws(DistlogError) {
    do {
      _ = try await open(before: .now + timeout, isolation: actor)
    } catch {
      guard error.reason == .partitionNeeded else { throw error }
      try options.widen(after: error)
      _ = try await open(before: .now + timeout, isolation: actor)
    }
  }

  /// Returns the next batch; nil at the stop position. A batch without records reports its `lostRecords`, or how far a
  /// filter has read.
  package func next(
    isolation actor: isolated (any Actor)? = #isolation
  ) async throws(DistlogError) -> RecordBatch? {
    guard !hasEnded else { return nil }
    var outage = Outage()
    while true {
      do throws(DistlogError) {
        let limit = ContinuousClock.now + timeLeft(in: outage)
        guard options.limit != 0, var batch = try await open(before: limit, isolation: actor).next()
        else {
          hasEnded = true
          break
        }
        try checkGap(of: batch)
        options.advance(past: batch)
        firstGuard = firstGuard ?? batch.guard
        if options.isBackward { batch.guard = firstGuard }
        // Another server does not know that an erasure has followed the first records.
        if let first = firstGuard, options.after == nil { batch.guard?.erasures = first.erasures }
        if batch.count > 0 { unreadable = nil }
        if awaitsPosition, !batch.position.isEmpty { stream.take()?.cancel() }
        if batch.isStalled { await leaveStalledServer(isolation: actor) }
        return batch
      } catch {
        try await recover(from: error, in: &outage, isolation: actor)
      }
    }
    if let shortfall { throw shortfall }
    return nil
  }

  /// In a read of several logs, the next batch if it has arrived and has nothing to report but its records. Where logs are
  /// interleaved, nearly each record is a batch, and a caller can handle many of them together.
  package func nextIfReady() -> RecordBatch? {
    guard options.readsSeveral, !awaitsPosition,
      let batch = stream?.take(if: { batch in
        batch.count > 0 && batch.lostRecords == 0 && batch.gap == nil
      })
    else { return nil }
    options.advance(past: batch)
    return batch
  }

  /// Servers go on after a gap, whatever `lost` says. The error can wait only if the read ends.
  private func checkGap(of batch: RecordBatch) throws(DistlogError) {
    // A server ends the read of a topic at a loss. Its gaps are about the deletion of other logs.
    guard batch.gap != nil, batch.lostRecords > 0, options.lost == .fail,
      !options.readsAllPartitions
    else { return }
    guard options.stop != .never else {
      stream?.cancel()
      throw DistlogError(gapOf: batch)
    }
    shortfall = shortfall ?? DistlogError(gapOf: batch)
  }

  /// Like `prepareRetry`. But if no leader tells where the log ends, the read goes on with what one server has: at once
  /// if missing records are accepted, and otherwise after the timeout.
  private func recover(
    from error: DistlogError, in outage: inout Outage, isolation actor: isolated (any Actor)?
  ) async throws(DistlogError) {
    if error.reason == .noLeader || error.reason == .streamStalled { outage.lacksLeader = true }
    if outage.lacksLeader, !options.asksLeaderForEnd { options.prefersGuard = false }
    guard outage.lacksLeader, options.asksLeaderForEnd, !options.isLinearizable, !options.ownsCursor
    else { return try await prepareRetry(after: error, in: &outage, isolation: actor) }
    if options.lost == .skip, error.reason == .noLeader {
      stream = nil
    } else {
      do {
        return try await prepareRetry(after: error, in: &outage, isolation: actor)
      } catch {
        guard error.mayResume else { throw error }
      }
    }
    (options.takesLocalEnd, outage) = (true, Outage())
    guard options.lost == .fail else { return warnings.say(DistlogError.unconfirmedEnd.message) }
    shortfall = shortfall ?? .unconfirmedEnd
  }

  /// Makes the read continue at another server. If all are stalled, it moves on with each heartbeat.
  private func leaveStalledServer(isolation actor: isolated (any Actor)?) async {
    guard options.reconnects, let channel, await resolver.moveOn(from: channel, nil) > 0 else {
      return
    }
    // The read has got all that was acknowledged before it began, and there may be no leader to ask.
    options.isLinearizable = false
    stream.take()?.cancel()
    self.channel = nil
  }

  /// Waits until the next attempt may begin. Throws `error` if no other attempt makes sense.
  private func prepareRetry(
    after error: DistlogError, in outage: inout Outage, isolation actor: isolated (any Actor)?
  ) async throws(DistlogError) {
    // The caller has consumed all batches received before the failure, so continue at the newest known position.
    if let stream {
      options.resume(at: stream.position)
      if let lastServed = stream.lastServed {
        if lastServed > outage.start { outage = Outage(start: lastServed) }
        // Count at most `maxSilence` as outage so far: if this process was suspended, the server was not silent.
        outage.start = max(outage.start, .now() - TimeAmount(maxSilence))
      }
    }
    stream = nil
    guard !error.isTransactionOpen || !options.asksForGuard else { throw error }
    if error.reason == .partitionNeeded { return try options.widen(after: error) }
    // Retention has overtaken the read. The next request skips and counts what is lost.
    let skips = error.reason == .offsetTruncated && options.lost == .skip
    // A failure of the very first connection attempt is an error, not an outage.
    guard options.reconnects, hasConnected, error.mayResume || skips else { throw error }
    if let known = unreadable, known.object == error.unreadableObject {
      guard ContinuousClock.now < known.since + timeout else { throw error }
      outage.isReported = true
    } else if let object = error.unreadableObject {
      unreadable = (object, ContinuousClock.now)
    }
    // Without a channel, the servers refused the token also for a new call.
    let needsToken = error.awaitsCredentials && channel == nil
    if let channel {
      let others = await resolver.moveOn(from: channel, error)
      // If the only known server is not a member, retrying does not help.
      guard others > 0 || error.reason != .notMember else { throw error }
      outage.failures += 1
      // While a known server is untried, count at most `maxSilence` as outage, so that the next one gets the rest of
      // `timeout`: any of them may accept the connection, then hang.
      if outage.failures <= others {
        outage.start = max(outage.start, .now() - TimeAmount(maxSilence))
      }
    }
    channel = nil
    // Wait between attempts, to avoid a busy loop if a server rejects each one immediately.
    let pause = needsToken ? CurrentToken.maxAge : .milliseconds(100)
    let timeLeft = timeLeft(in: outage)
    guard timeLeft > pause else { throw error }
    if needsToken, !outage.isWaitReported {
      outage.isWaitReported = true
      await resolver.reportWait(upTo: timeLeft)
    } else if !error.awaitsCredentials, !skips, !outage.isReported {
      outage.isReported = true
      onReconnect?(error, options.start)
    }
    guard (try? await Task.sleep(for: pause)) != nil else { throw .cancelled }
  }

  private func timeLeft(in outage: Outage) -> Duration {
    timeout - .nanoseconds((NIODeadline.now() - outage.start).nanoseconds)
  }

  private func open(
    before limit: ContinuousClock.Instant, isolation actor: isolated (any Actor)?
  ) async throws(DistlogError) -> ConsumeStream {
    if let stream { return stream }
    try options.check()
    // Another server may not know the latest records yet, and would end the read before them.
    let staysAtLeader = options.stop == .end
    let resolvesNames = options.hasOnlyNames && !staysAtLeader
    awaitsPosition = resolvesNames && options.readsSeveral
    var channel: RPCChannel
    if options.hasOnlyNames {
      channel = try await resolver.leaderAmongMembers(before: limit)
    } else if staysAtLeader {
      channel = try await resolver.leader(before: limit, retries: false)
    } else {
      channel = try await resolver.reader(before: limit)
    }
    self.channel = channel
    hasConnected = true
    // Replace a start such as "next" with its offset now. After an outage, it would mean a later offset.
    if options.reconnects, options.startMoves {
      let position = try await Self.position(of: options, on: channel, timeout: maxSilence)
      options.resume(after: position)
      // The read itself counts the records that are already deleted.
      options.start = .offset(position.nextOffset - position.lostRecords)
      if position.lostRecords > 0 { options.history = nil }
    }
    if resolvesNames, !awaitsPosition {
      if options.logID == 0 {
        options.logID = try await Self.position(of: options, on: channel, timeout: maxSilence).logID
        options.hadOnePartition = true
      }
      channel = try await resolver.reader(before: limit)
      self.channel = channel
    }
    var heartbeat: Duration = maxSilence / Self.heartbeatsPerSilence
    if options.stop != .never { heartbeat = min(heartbeat, Self.maxHeartbeatInterval) }
    if options.hasFilter { heartbeat = min(heartbeat, Self.maxProgressInterval) }
    var request = options.request(heartbeat: heartbeat)
    // Only a request with `keys` or `tags` gets heartbeats while the server searches for its start.
    if !request.keyFilter.isEmpty {
      request.keys.append(exchange(&request.keyFilter, with: []))
    }
    try await resolver.admit(request.serialized(), to: LogMethod.consumeStream.path, before: limit)
    let stream = ConsumeStream(
      request, on: channel, maxSilence: maxSilence,
      maxTransactionWait: options.asksForGuard ? timeout : nil,
      warnings: warnings)
    self.stream = stream
    return stream
  }

  /// Asks a server for the offset of the start position, without reading records.
  private static func position(
    of options: ConsumeOptions, on channel: RPCChannel, timeout: Duration
  ) async throws(DistlogError) -> RecordBatch {
    let request: [UInt8] = options.positionRequest().serialized()
    let answer: [UInt8]
    do {
      answer = try await channel.unary(LogMethod.consume.path, request, timeout: timeout)
    } catch {
      throw DistlogError(error)
    }
    do {
      return try answer.span.bytes.withUnsafeBytes { bytes throws(ProtobufError) in
        try RecordBatch(copying: bytes)
      }
    } catch {
      throw .malformedResponse("log.v1.ConsumeResponse", error)
    }
  }
}

extension DistlogError {
  /// Whether a read can continue at its next offset after this error.
  fileprivate var mayResume: Bool {
    // Any UNAVAILABLE, even one that is not from distlog: a proxy may send it while a server restarts.
    mayRetryRead || code == "UNAVAILABLE" || reason == .consumerStalled
      || reason == .rateLimited || isTokenExpired
      // The server cancels the call of a consumer that reads too slowly; its reason CONSUMER_STALLED may get lost.
      || (origin == .server && code == "CANCELLED")
  }
}
