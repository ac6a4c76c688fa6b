package import LogAPI
internal import Protobuf

/// An erasure that is open or has lately finished. Times are in nanoseconds since 1970.
public struct Erasure: Sendable, Equatable {
  /// A server or the bucket that may still have erased bytes.
  public struct Holder: Sendable, Equatable {
    /// The server's name; nil for the bucket.
    public var server: String?
    /// Which files or objects these are, and what the sweep waits for.
    public var detail: String
  }

  /// The id for `awaitErasure`.
  public var id: UInt64
  /// The name or pattern that was given; empty after `eraseDeleted`.
  public var log: String
  /// The name in the access rules of the client that has asked for it.
  public var subject: String
  /// Number of erased records.
  public var records: UInt64
  /// When they were erased.
  public var erased: UInt64
  /// When the sweep of their bytes begins at the latest.
  public var sweep: UInt64
  /// When their bytes have to be gone.
  public var deadline: UInt64
  /// Whether the sweep has begun.
  public var isSweeping: Bool
  /// Where its bytes may still be. Empty in an `ErasureResult`.
  public var pending: [Holder]
  /// When the sweep has finished; nil while the erasure is open.
  public var finished: UInt64?
  /// What stays after the sweep, and what removes it; nil if nothing.
  public var remains: String?

  init(_ info: ErasureInfo) {
    (id, log, subject, records) = (info.id, info.log, info.subject, info.records)
    (erased, sweep, deadline) = (info.erasedUnixNano, info.sweepUnixNano, info.deadlineUnixNano)
    isSweeping = info.isSweeping
    finished = info.finishedUnixNano == 0 ? nil : info.finishedUnixNano
    remains = info.remains.isEmpty ? nil : info.remains
    pending = info.pending.map {
      Holder(server: $0.server.isEmpty ? nil : $0.server, detail: $0.detail)
    }
  }
}

/// What `erase` has removed.
public struct ErasureResult: Sendable, Equatable {
  /// Nil after a dry run.
  public var erasure: Erasure?
  /// Number of removed records.
  public var records: UInt64
  /// The same by the name of their log or partition.
  public var logs: [String: UInt64]
  /// For each key or tag of the call, in their order: how many records have it. Empty if the leader runs 2.0.
  public var matches: [UInt64]
  /// After a dry run: the first logs in which such records would remain.
  public var skipped: [String]
  /// The servers that may still serve the records. `erase` throws unless there are none.
  public var unconfirmed: [String]

  package init(_ response: EraseResponse) {
    erasure = response.erasure.map { Erasure($0) }
    records = response.records
    logs = Dictionary(response.logs.map { ($0.name, $0.records) }, uniquingKeysWith: +)
    matches = response.matches
    skipped = response.skipped
    unconfirmed = response.unconfirmed
  }
}

extension DistlogError {
  /// The error of an erasure that has left records, or that a server has not confirmed; nil if it is complete.
  package init?(unlessComplete response: EraseResponse) {
    guard let failure = response.failure else { return nil }
    let reason: ErrorReason = response.skipped.isEmpty ? .unconfirmed : .erasureIncomplete
    self.init(
      .server, reason: reason, failure.message, metadata: Dictionary(failure.metadata) { $1 },
      hint: reason.row.hint)
  }
}

extension DistlogClient {
  /// A log without an index is read completely.
  private static let longestErasure: Duration = .seconds(86_400)

  /// Removes the records that have one of these keys, tags or offsets for good, and their dead letters. Their bytes leave all
  /// servers and the bucket by the erasure's deadline.
  ///
  /// It erases what it may, and then throws ERASURE_INCOMPLETE if such records remain, or UNCONFIRMED if a server may still
  /// serve them. The error's `metadata["erasure"]` is the id for `awaitErasure`.
  ///
  /// - Parameters:
  ///   - log: a log, a queue, a topic, a partition, or a prefix with `*`.
  ///   - keys: at most 10,000.
  ///   - tags: instead of keys, values of the header `distlog-tag`.
  ///   - withTags: narrows keys or tags to the records that also have each of these.
  ///   - offsets: instead of keys and tags.
  ///   - now: whether the sweep of the bytes begins at once, not after 7 days.
  ///   - dryRun: whether only to count the records.
  public func erase(
    _ log: String, keys: [String] = [], tags: [String] = [], withTags: [String] = [],
    offsets: [UInt64] = [], now: Bool = false, dryRun: Bool = false
  ) async throws(DistlogError) -> ErasureResult {
    try await erase(
      log, binaryKeys: keys.map { Array($0.utf8) }, tags: tags.map { Array($0.utf8) },
      withTags: withTags.map { Array($0.utf8) }, offsets: offsets, now: now, dryRun: dryRun)
  }

  /// Erases records by keys and tags that are not text.
  public func erase(
    _ log: String, binaryKeys keys: [[UInt8]], tags: [[UInt8]] = [], withTags: [[UInt8]] = [],
    offsets: [UInt64] = [], now: Bool = false, dryRun: Bool = false
  ) async throws(DistlogError) -> ErasureResult {
    var request: EraseRequest = EraseRequest()
    (request.log, request.keys, request.tags, request.offsets) = (log, keys, tags, offsets)
    (request.withTags, request.now, request.dryRun) = (withTags, now, dryRun)
    return try await erase(request)
  }

  /// Orders a sweep of all that retention, truncation, compaction, queues and the deletion of logs have removed.
  ///
  /// - Parameter now: whether it begins at once, not after 7 days.
  public func eraseDeleted(now: Bool = false) async throws(DistlogError) -> ErasureResult {
    var request: EraseRequest = EraseRequest()
    (request.deleted, request.now) = (true, now)
    return try await erase(request)
  }

  /// Returns the erasures that are not finished, oldest first: this client's own, those of logs that it may truncate, and
  /// with the right `cluster.read` all.
  ///
  /// - Parameter finished: whether to add the last 1,000 finished ones.
  public func erasures(finished: Bool = false) async throws(DistlogError) -> [Erasure] {
    try await listErasures(finished: finished).all
  }

  /// - Returns: as `remains`, that of any erasure, also of a finished one that is not listed.
  package func listErasures(finished: Bool) async throws(DistlogError)
    -> (all: [Erasure], remains: String)
  {
    var request: ListErasuresRequest = ListErasuresRequest()
    request.finished = finished
    var (all, remains): ([Erasure], String) = ([], "")
    while true {
      let page: ListErasuresResponse = try await erasurePage(request)
      all += page.erasures.map { Erasure($0) }
      if remains.isEmpty { remains = page.remains }
      guard page.more, let last = page.erasures.last else { return (all, remains) }
      request.after = last.id
    }
  }

  /// Returns when no server and no object of the bucket has bytes of this erasure, which can take days. Once the cluster has
  /// answered, the wait outlasts any outage. If the erasure has `remains`, that is a warning.
  ///
  /// - Parameters:
  ///   - id: of the erasure.
  ///   - onProgress: gets the erasure's last known state, again and again until it is finished.
  public func awaitErasure(_ id: UInt64, onProgress: @Sendable (Erasure) -> Void = { _ in })
    async throws(DistlogError)
  {
    guard let remains = try await awaitSweep(of: id, onProgress: onProgress) else { return }
    warnings.once("erasure \(id) is finished, but \(remains)")
  }

  /// Returns `Erasure.remains`.
  package func awaitSweep(of id: UInt64, onProgress: @Sendable (Erasure) -> Void)
    async throws(DistlogError) -> String?
  {
    guard id > 0 else { throw .badOptions("no erasure has the id 0") }
    var request: ListErasuresRequest = ListErasuresRequest()
    request.id = id
    var pause: Duration = .milliseconds(200)
    var page: ListErasuresResponse = try await erasurePage(request)
    while let info = page.erasures.first {
      onProgress(Erasure(info))
      guard (try? await Task.sleep(for: pause)) != nil else { throw .cancelled }
      pause = min(pause * 5 / 4, .seconds(10))
      do {
        page = try await erasurePage(request)
      } catch {
        guard error.isOutage else {
          throw error
        }
      }
    }
    return page.remains.isEmpty ? nil : page.remains
  }

  private func erasurePage(_ request: ListErasuresRequest) async throws(DistlogError)
    -> ListErasuresResponse
  {
    try await callLeader(.listErasures, request.serialized(), isRepeatable: true)
  }

  private func erase(_ request: EraseRequest) async throws(DistlogError) -> ErasureResult {
    let response: EraseResponse = try await attemptErasure(request)
    if let error = DistlogError(unlessComplete: response) { throw error }
    return ErasureResult(response)
  }

  /// Also returns if the erasure is incomplete.
  package func attemptErasure(_ given: EraseRequest) async throws(DistlogError) -> EraseResponse {
    // A leader of 2.0 would erase the union.
    if let ambiguity = given.ambiguity { throw .badOptions(ambiguity) }
    var request: EraseRequest = given
    request.allowIncomplete = true
    return try await callLeader(
      path: LogMethod.erase.path, request.serialized(), isRepeatable: true,
      longPoll: Self.longestErasure)
  }
}
