internal import GRPCWire
internal import LogAPI
internal import NIOCore
internal import NIOPosix
internal import Protobuf
internal import RPC

/// A client of a distlog cluster: writes and reads records, and manages logs and servers.
///
/// A client can be shared by any number of tasks. It connects on first use.
///
/// ```swift
/// let client = try DistlogClient(
///   servers: ["localhost:8400"], ca: "ca.pem", certificate: "client.pem", key: "client-key.pem")
/// let acknowledgement = try await client.produce([Record("hello")])
/// for try await record in client.consume() { print(record.offset, record.value) }
/// ```
public final class DistlogClient: Sendable {
  /// The servers, certificates and timeout that this client was created with.
  public let configuration: ClientConfiguration
  let resolver: Resolver
  var warnings: Warnings { resolver.warnings }
  /// The time limit of the last wait that was reported. The calls of one operation share their limit.
  private let reportedLimit: Monitor<ContinuousClock.Instant?> = Monitor(nil)
  let idleProducers: Monitor<[CallProducer]> = Monitor([])

  /// Creates a client. Reads the certificate files, but does not connect yet.
  public init(_ configuration: ClientConfiguration) throws(DistlogError) {
    // This event loop never shuts down, so that calls during or after `close` still complete, with an error.
    resolver = try Resolver(configuration, on: MultiThreadedEventLoopGroup.singleton.next())
    self.configuration = configuration
  }

  /// Creates a client from server addresses and certificate files.
  ///
  /// - Parameters:
  ///   - servers: `host:port` of one or more servers of the cluster.
  ///   - ca: a PEM file with the CA certificate that signed the servers' certificates.
  ///   - certificate: a PEM file with this client's certificate and any intermediate certificates.
  ///   - key: a PEM file with the private key of `certificate`.
  public convenience init(
    servers: [String], ca: String, certificate: String? = nil, key: String? = nil
  ) throws(DistlogError) {
    var addresses: [ServerAddress] = []
    for server in servers { addresses.append(try ServerAddress(server)) }
    try self.init(
      ClientConfiguration(
        servers: addresses, tls: .init(ca: ca, certificate: certificate, key: key)))
  }

  /// Closes the connections. Pending calls fail with the reason CLOSED; for writes, `isOutcomeUnknown` says whether the
  /// records may be in the log.
  public func close() async { await resolver.close() }

  // MARK: - Records

  /// Appends records as one atomic batch with consecutive offsets.
  ///
  /// Returns when a majority of the servers has the records on disk. After an error with `isOutcomeUnknown`, the
  /// records may or may not be in the log; after any other error, none of them is.
  @discardableResult
  public func produce(
    _ records: [Record], to log: String = "default"
  ) async throws(DistlogError) -> Acknowledgement {
    try await produce(records, in: ProduceBatch(log: Self.target(log)))
  }

  func produce(_ records: [Record], in batch: ProduceBatch, isIdempotent: Bool = false)
    async throws(DistlogError) -> Acknowledgement
  {
    try await withSendSpan(log: batch.log, count: records.count) { () throws(DistlogError) in
      for record in records {
        batch.append(configuration.addsTraceHeaders ? record.withTraceContext() : record)
      }
      return try await write(batch, isIdempotent: isIdempotent)
    }
  }

  /// Creates a producer for many records. It collects records into batches and sends several batches at a time.
  public func producer(_ options: ProducerOptions = .init()) async throws(DistlogError) -> Producer
  {
    var options: ProducerOptions = options
    options.log = try Self.target(options.log)
    if options.partitioner != nil { try Self.requireTopic(options.log) }
    guard options.isIdempotent || options.name.isEmpty else {
      throw .invalidArgument(
        "a producer with a name needs isIdempotent, to replace the previous one")
    }
    do {
      return Producer(
        options, addsTraceHeaders: configuration.addsTraceHeaders, warnings: warnings,
        on: try await produceStream(
          maxInFlight: options.usableInFlight, isIdempotent: options.isIdempotent,
          name: options.name)
      )
    } catch { throw error.naming(producerLog: options.log) }
  }

  /// Reads records in order. Each iteration over the result starts a new read.
  /// If the client was created with several servers, reads are spread over the cluster. With one, that one is asked.
  public func consume(_ options: ConsumeOptions = .init()) -> RecordSequence {
    RecordSequence(batches: RecordBatchSequence(client: self, options: options))
  }

  /// Number of reads that were begun at each server, by address.
  package func readsByServer() async -> [String: Int] {
    Dictionary(uniqueKeysWithValues: await resolver.reads.map { ("\($0)", $1) })
  }

  // MARK: - Logs and servers

  /// Returns the servers of the cluster, as reported by the leader, or by another server if no leader answers soon. A
  /// client with one configured address asks that server first, whether it is the leader or not.
  public func servers() async throws(DistlogError) -> ServerList {
    let request = GetServersRequest(includeLearners: true).serialized()
    return ServerList(try await askLeaderFirst(.getServers, request) { !$0.leaderId.isEmpty })
  }

  /// Returns offsets, size and settings of a log; an empty name means the default log.
  public func describeLog(_ name: String = "") async throws(DistlogError) -> LogDescription {
    LogDescription(try await call(.describeLog, DescribeLogRequest(name: name).serialized()))
  }

  /// Sets the retention of a log on every server. Parameters that are nil stay unchanged.
  ///
  /// - Parameters:
  ///   - name: the log's name.
  ///   - retentionBytes: removes the oldest segment if the newer ones alone have this size; -1 for no limit.
  ///   - retentionMilliseconds: removes a segment this long after the last append to it; -1 for no limit.
  ///   - retainsForCursors: whether to keep records that a cursor has not passed yet although they exceed these limits,
  ///     until the servers' disks are nearly full.
  @discardableResult
  public func updateLog(
    _ name: String = "default", retentionBytes: Int64? = nil, retentionMilliseconds: Int64? = nil,
    retainsForCursors: Bool? = nil
  ) async throws(DistlogError) -> LogDescription {
    var options = LogOptions()
    options.retentionBytes = retentionBytes
    options.retentionMilliseconds = retentionMilliseconds
    options.retainsForCursors = retainsForCursors
    return try await updateLog(name, options)
  }

  /// Permanently deletes all records before `offset`, on every server.
  @discardableResult
  public func truncateLog(
    _ name: String, before offset: UInt64
  ) async throws(DistlogError) -> LogDescription {
    let request = TruncateLogRequest(name: name, beforeOffset: offset)
    return LogDescription(try await changeLog(name, .truncateLog, request))
  }

  /// Finds the first record whose timestamp is `timestamp` (nanoseconds since 1970) or later.
  public func findOffset(
    in log: String = "", at timestamp: UInt64
  ) async throws(DistlogError) -> FoundOffset {
    var request = FindOffsetRequest()
    request.log = log
    request.timestampUnixNano = timestamp
    return FoundOffset(try await call(.findOffset, request.serialized()))
  }

  /// Streams a backup of all logs in pieces of up to 1 MiB. Writes to the log can continue meanwhile. `distlogd restore`
  /// creates a data folder from the backup.
  ///
  /// - Parameters:
  ///   - isLocal: takes what one server has, also without a leader. The newest records may be missing then, and after
  ///     damage the settings and cursors.
  ///   - actor: the actor that runs `progress` and `sink`; by default the caller's.
  ///   - progress: called after each piece with the bytes so far and the approximate total.
  ///   - sink: called with each piece, in order. An error that it throws ends the backup.
  public func backup(
    isLocal: Bool = false, isolation actor: isolated (any Actor)? = #isolation,
    progress: (_ done: UInt64, _ all: UInt64) -> Void = { _, _ in },
    _ sink: (_ piece: [UInt8]) throws -> Void
  ) async throws {
    var request = BackupRequest()
    request.local = isLocal
    let limit = ContinuousClock.now + configuration.timeout
    var asked = 0
    while true {
      let channel = try await resolver.any(before: limit)
      var done: UInt64 = 0
      do {
        let maxSilence = configuration.timeout / (asked < (await resolver.others) ? 2 : 1)
        return try await backup(
          request, on: channel, maxSilence: maxSilence, isolation: actor, &done, progress, sink)
      } catch let error as DistlogError
        where done == 0 && (error.mayRetryRead || error.code == "DATA_LOSS")
      {
        let others = await resolver.moveOn(from: channel, error)
        if !error.awaitsPassword { asked += 1 }
        guard asked <= others, .now < limit else { throw error }
      }
    }
  }

  private func backup(
    _ request: BackupRequest, on channel: RPCChannel, maxSilence: Duration,
    isolation actor: isolated (any Actor)?, _ done: inout UInt64,
    _ progress: (_ done: UInt64, _ all: UInt64) -> Void,
    _ sink: (_ piece: [UInt8]) throws -> Void
  ) async throws {
    let stream = channel.serverStream(
      LogMethod.backup.path, request.serialized(), maxSilence: maxSilence)
    var responses = stream.makeAsyncIterator()
    var all: UInt64 = 0
    do {
      while let message = try await responses.next(isolation: actor) {
        let chunk = try BackupChunk(serialized: message)
        all = max(all, chunk.totalBytes)
        done += UInt64(chunk.data.count)
        try sink(chunk.data)
        progress(done, all)
      }
    } catch let error as RPCError {
      throw DistlogError(error)
    } catch let error as ProtobufError {
      throw DistlogError.malformedResponse(BackupChunk.descriptorName, error)
    }
  }

  // MARK: - Calls

  /// Throws OFFSET_OUT_OF_RANGE if `offset` is beyond the end of the log, which is the offset of the next record.
  package func checkStart(_ offset: UInt64, in log: String) async throws(DistlogError) {
    var request = ConsumeRequest()
    request.log = log
    request.offset = offset
    do {
      let _: ConsumeResponse = try await call(.consume, request.serialized())
    } catch {
      if error.isTransactionOpen { return }
      let isAtEnd = error.metadata["end"] == String(offset)
      guard error.reason == .offsetOutOfRange, isAtEnd else { throw error }
    }
  }

  package func produceStream(
    maxInFlight: Int, isIdempotent: Bool = true, name: String = ""
  ) async throws(DistlogError) -> ProduceStream {
    let limit = ContinuousClock.now + configuration.timeout
    // Fail now if there is no leader, not only at the first write. A request for a producer id does that, too.
    if !isIdempotent { try await awaitLeader(before: limit) }
    let identity = isIdempotent ? try await initProducer(name, before: limit) : nil
    // Do not renew the id of a named producer: it could displace a newer producer that has taken over the name.
    let isRenewable = identity != nil && name.isEmpty
    let newIdentity: ProduceStream.NewIdentity = { limit async throws(DistlogError) in
      try await self.initProducer("", before: limit)
    }
    return ProduceStream(
      resolver, on: resolver.eventLoop, as: identity, orAs: isRenewable ? newIdentity : nil,
      maxInFlight: maxInFlight, timeout: configuration.timeout)
  }

  func initProducer(
    _ name: String, before limit: ContinuousClock.Instant
  ) async throws(DistlogError) -> ProduceStream.Identity {
    let response: InitProducerResponse = try await callLeader(
      .initProducer, InitProducerRequest(name: name).serialized(), isRepeatable: true, before: limit
    )
    return ProduceStream.Identity(id: response.producerID, epoch: response.producerEpoch)
  }

  /// Sends a request to the leader. If that fails, tries again until `limit`, but only if the failed attempt certainly
  /// changed nothing.
  ///
  /// - Parameters:
  ///   - isRepeatable: whether it is harmless if the request is carried out twice. Then each attempt gets half of the time
  ///     left, and is repeated whatever its outcome.
  ///   - limit: nil for the configured timeout from now on.
  func callLeader<Response: ProtobufMessage>(
    _ method: LogMethod, _ request: [UInt8], isRepeatable: Bool = false,
    before limit: ContinuousClock.Instant? = nil
  ) async throws(DistlogError) -> Response {
    try await callLeader(path: method.path, request, isRepeatable: isRepeatable, before: limit)
  }

  /// - Parameters:
  ///   - longPoll: the timeout of each attempt, if the server holds the request on purpose.
  ///   - mayRepeat: for a request that is not always repeatable; asked after each attempt with an unknown outcome.
  func callLeader<Response: ProtobufMessage>(
    path: String, _ request: [UInt8], isRepeatable: Bool, longPoll: Duration? = nil,
    before limit: ContinuousClock.Instant? = nil, mayRepeat: () async -> Bool = { false }
  ) async throws(DistlogError) -> Response {
    let limit = limit ?? .now + configuration.timeout
    let notice = longPoll == nil ? noticeOfWaiting(until: limit) : nil
    defer { notice?.cancel() }
    // Start no attempt in the last tenth of the time. It could time out, and its outcome would be unknown.
    let lastStart = limit - configuration.timeout / 10
    var refusal: DistlogError?
    // The error of an attempt that may have taken effect. A later refusal must not hide it.
    var doubt: DistlogError?
    while true {
      let channel: RPCChannel
      do {
        channel = try await resolver.leader(
          before: lastStart, retries: isRepeatable || doubt != nil)
      } catch {
        // If the time is over, throw the error of the last attempt, which says more than "timed out".
        throw doubt ?? (error.code == "DEADLINE_EXCEEDED" ? refusal ?? error : error)
      }
      // The leader holds such a call while it waits for the other servers.
      if let notice, LogMethod(path: path)?.row.effect == .changesAccess { notice.cancel() }
      let timeLeft = limit - .now
      do {
        let timeout = longPoll ?? (isRepeatable ? timeLeft / 2 : timeLeft)
        return try await call(path, request, on: channel, timeout: timeout)
      } catch {
        // The leader recognizes a repeat before it checks guards, so no earlier attempt is in the log.
        if error.failure.reason == .conflict { throw error.failure }
        guard error.failure.isTransient else { throw doubt ?? error.failure }
        await resolver.recordFailure(error.failure, from: channel)
        // The last attempts are too short to meet the bucket's failure again.
        if !(isRepeatable && error.failure.meansSilence) || refusal?.unreadableObject == nil {
          refusal = error.failure
        }
        guard .now < lastStart else { throw doubt ?? refusal ?? error.failure }
        if !isRepeatable, error.outcome == .inDoubt {
          guard await mayRepeat() else { throw error.failure }
          doubt = error.failure
        }
      }
    }
  }

  private func awaitLeader(
    before limit: ContinuousClock.Instant
  ) async throws(DistlogError) {
    let notice = noticeOfWaiting(until: limit)
    defer { notice?.cancel() }
    try await resolver.awaitLeader(before: limit)
  }

  private func noticeOfWaiting(until limit: ContinuousClock.Instant) -> Task<Void, any Error>? {
    guard configuration.onWaiting != nil else { return nil }
    return Task { [resolver, reportedLimit] in
      try await Task.sleep(for: ProduceStream.waitNoticeDelay)
      guard reportedLimit.read({ exchange(&$0, with: limit) }) != limit else { return }
      await resolver.reportWait(upTo: limit - .now)
    }
  }

  /// Sends a read-only request to the leader, because other servers may be cut off and have old data. Asks any server
  /// if no leader answers soon or if the client was configured with a single server.
  func askLeaderFirst<Response: ProtobufMessage>(
    _ method: LogMethod, _ request: [UInt8], isGood: (Response) -> Bool
  ) async throws(DistlogError) -> Response {
    if configuration.servers.count > 1 {
      // The leader itself waits 0.6 s for a server that hangs.
      let hedgeDelay = max(configuration.timeout / 4, min(configuration.timeout * 0.8, .seconds(1)))
      if let channel = try? await resolver.leader(before: .now + hedgeDelay, retries: false),
        let answer: Response = try? await call(
          method.path, request, on: channel, timeout: hedgeDelay),
        isGood(answer)
      {
        return answer
      }
    }
    return try await call(method, request, isGood: isGood)
  }

  package func session(_ options: ConsumeOptions) -> ConsumeSession {
    ConsumeSession(options, resolver: resolver, timeout: configuration.timeout)
  }

  /// Sends a read-only request to one server after the other, until `isGood` accepts a response. If it accepts none,
  /// returns the first response.
  func call<Response: ProtobufMessage>(
    _ method: LogMethod, _ request: [UInt8], isGood: (Response) -> Bool = { _ in true }
  ) async throws(DistlogError) -> Response {
    let limit = ContinuousClock.now + configuration.timeout
    var first: Response?
    var asked = 0
    while true {
      let channel: RPCChannel
      do {
        channel = try await resolver.any(before: limit)
      } catch {
        if let first { return first }
        throw error
      }
      var failure: DistlogError?
      do {
        let timeLeft = limit - .now
        // If there is another server to try, give this one only half of the time, as it may hang.
        let timeout = asked < (await resolver.others) ? timeLeft / 2 : timeLeft
        let answer: Response = try await call(method.path, request, on: channel, timeout: timeout)
        if isGood(answer) { return answer }
        first = first ?? answer
      } catch {
        guard error.failure.mayRetryRead else { throw error.failure }
        failure = error.failure
      }
      var others = await resolver.moveOn(from: channel, failure)
      // With a single configured server, return its response even if `isGood` rejects it: the user asked that server.
      if first != nil { others = min(others, configuration.servers.count - 1) }
      if failure?.awaitsPassword != true { asked += 1 }
      if asked <= others, .now < limit { continue }
      if let first { return first }
      if let failure { throw failure }
    }
  }

  private struct CallFailure: Error {
    var failure: DistlogError
    let outcome: Outcome
  }

  private func call<Response: ProtobufMessage>(
    _ path: String, _ request: [UInt8], on channel: RPCChannel, timeout: Duration
  ) async throws(CallFailure) -> Response {
    var writes: Bool {
      LogMethod(path: path).map { $0.appends || $0.row.effect == .changesAccess } ?? false
    }
    do throws(DistlogError) {
      try await resolver.admit(request, to: path, before: .now + timeout)
    } catch {
      throw CallFailure(failure: error, outcome: .notWritten)
    }
    let answer: [UInt8]
    do {
      answer = try await channel.unary(
        path, request, metadata: traceMetadata(), timeout: timeout)
    } catch {
      let outcome = Outcome(of: error, requestBytes: request.count)
      var failure = DistlogError(error)
      failure.setOutcome(isUnknown: writes && outcome == .inDoubt)
      throw CallFailure(failure: failure, outcome: outcome)
    }
    do {
      return try Response(serialized: answer)
    } catch {
      var failure = DistlogError.malformedResponse(Response.descriptorName, error)
      failure.setOutcome(isUnknown: writes)
      throw CallFailure(failure: failure, outcome: .inDoubt)
    }
  }
}

extension LogMethod {
  /// Whether a single call of the method appends records.
  fileprivate var appends: Bool { self == .produce || self == .produceAll }
}
