internal import LogAPI

/// How far a consumer has processed all partitions of a topic.
struct TopicProgress: Sendable {
  /// The cursor as the consumer has found it.
  let opened: Cursor
  /// Whether a position must be committed even without lag, because that has failed at the start.
  var owesCommit: Bool
  /// The position after the last batch that is processed completely; empty before the first.
  var position: [UInt8] = []
  /// The next record, if a part of the following batch is processed.
  var inBatch: (log: String, offset: UInt64, history: UInt64)?

  /// Moves the cursor forward in each partition. May be repeated.
  ///
  /// Another consumer is recognized by its `owner`, also when there is nothing to commit.
  func commit(with client: DistlogClient, as owner: String) async throws(DistlogError) {
    let (name, topic): (String, String) = (opened.name, LogName.meant(by: opened.log))
    guard let now = try await client.cursor(name, inTopic: topic), isOwn(now, owner) else {
      throw DistlogError(
        .server, reason: .revisionMismatch,
        "the cursor \"\(name)\" of \"\(topic)\" was moved or deleted by somebody else",
        hint: "each consumer needs a cursor of its own")
    }
    // Every entry moves the position, also a commit. An idle consumer must not commit for ever.
    let lacksPartition: Bool = now.partitions.contains { $0.revision == 0 }
    guard owesCommit || now.lag > 0 || now.lost > 0 || lacksPartition else { return }
    if !position.isEmpty {
      _ = try await client.commit(
        position, to: name, inTopic: topic, metadata: owner, expectedRevision: now.revision)
    }
    guard let (log, offset, history) = inBatch else { return }
    _ = try await client.commit(
      offset, history: history, to: name, in: TopicPartition(log)?.explicitName ?? log,
      expectedRevision: nil, metadata: owner)
  }

  private func isOwn(_ now: Cursor, _ owner: String) -> Bool {
    let before: [Cursor] = opened.partitions.isEmpty ? [opened] : opened.partitions
    return now.partitions.enumerated().allSatisfy { index, cursor in
      let found: UInt64 = index < before.count ? before[index].revision : 0
      return cursor.revision == found || cursor.metadata == owner
    }
  }
}
