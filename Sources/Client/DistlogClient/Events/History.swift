/// The records of some keys or tags, and the guard for a write that depends on them.
///
/// ```swift
/// let history = try await client.history(keys: ["alice"], in: "accounts")
/// try await client.produce(decide(history.records), to: "accounts", guards: [history.guard])
/// ```
public struct History: Sendable, Equatable {
  /// In the order of the read.
  public let records: [Record]
  /// Holds until the log gets another record with one of the keys or tags. After a forward read that its limit has ended, the
  /// records that were left out count as such.
  public let `guard`: Guard
}

extension DistlogClient {
  /// Returns the records that have one of these keys or tags, with every write that was acknowledged before the call.
  /// A log without an index is scanned. Throws TRANSACTION_OPEN if an open transaction holds the log back until the timeout.
  ///
  /// - Parameters:
  ///   - keys: at most 256, together with the tags.
  ///   - tags: values of the header `distlog-tag`.
  ///   - withTags: a record must also have each of these. The guard ignores them.
  ///   - log: the log's name.
  ///   - after: the guard of an earlier history, as saved with a snapshot, to get only what has followed that. Throws GUARD_STALE
  ///     if the earlier records are no longer the same, as after their erasure or a restore.
  ///   - isBackward: whether the newest record comes first.
  ///   - limit: the maximum number of records; nil for all.
  public func history(
    keys: [String] = [], tags: [String] = [], withTags: [String] = [], in log: String,
    after: Guard? = nil, isBackward: Bool = false, limit: UInt64? = nil
  ) async throws(DistlogError) -> History {
    var options: ConsumeOptions = ConsumeOptions()
    options.keys = keys.map { Array($0.utf8) }
    options.tags = tags.map { Array($0.utf8) }
    (options.withTags, options.after) = (withTags.map { Array($0.utf8) }, after)
    (options.log, options.isBackward, options.limit) = (log, isBackward, limit)
    return try await history(options)
  }

  /// Returns the history of any read with keys or tags. The stop `never` counts as
  /// `end`. To follow a history, use `consume` with `wantsGuard`.
  public func history(_ options: ConsumeOptions) async throws(DistlogError) -> History {
    guard options.limit != 0 else { throw .badOptions("a history's limit must be above 0") }
    var options: ConsumeOptions = options
    options.wantsGuard = true
    if options.stop == .never { options.stop = .end }
    let read: ConsumeSession = session(options)
    var (records, seen): ([Record], Guard?) = ([], nil)
    while let batch = try await read.next() {
      warnings.ofLoss(in: batch)
      records += try batch.records()
      seen = batch.guard
    }
    guard let seen else { throw .unexpectedResponse("a history without its guard") }
    return History(records: records, guard: seen)
  }
}
