package import ClusterProtocol

/// A consumer of a whole topic has a cursor of one name in each partition. In a partition that was added since its last
/// commit it has none, but stands at offset 0.
extension CursorTable {
  /// The offset of the cursor `name` in each of a topic's partitions; nil where it has not begun.
  package func offsets(of name: String, in partitions: [NamedLog]) -> [UInt64?] {
    let known: UInt32 = partitions.first.flatMap { self[name, of: $0.id]?.topicPartitions } ?? 0
    return partitions.enumerated().map { place, log in
      self[name, of: log.id]?.nextOffset ?? (known > 0 && place >= Int(known) ? 0 : nil)
    }
  }

  /// The ids of the partitions in which some consumer stands at offset 0 without a cursor.
  package func laterPartitions(in logs: LogTable) -> [UInt64] {
    wholeTopics.flatMap { (id: UInt64) -> [UInt64] in
      guard let first = logs[id: id], first.partitions > 1,
        LogTable.topic(ofPartition: first.name) == nil
      else { return [] }
      let behind: [CursorState] = page("", after: "", of: id, limit: .max)
        .filter { $0.topicPartitions > 0 && $0.topicPartitions < first.partitions }
      guard !behind.isEmpty else { return [] }
      return logs.partitions(of: first).enumerated().compactMap { place, log in
        behind.contains { place >= Int($0.topicPartitions) && self[$0.name, of: log.id] == nil }
          ? log.id : nil
      }
    }
  }
}

extension LogTable {
  /// The ids of a topic's partitions, by number; empty if there is no such topic.
  package func ids(ofTopic topic: String) -> [UInt64] {
    self[topic].map { partitions(of: $0).map(\.id) } ?? id(of: topic).map { [$0] } ?? []
  }
}

extension CursorChange {
  /// The ids of the partitions of `log`.
  package func partitions(in logs: LogTable) -> [UInt64] {
    log.map { logs.ids(ofTopic: $0) } ?? [0]
  }

  /// The cursors that a change of a whole topic writes; none if it is a repeat. Checks no limits.
  package func applied(toPartitions ids: [UInt64], in table: CursorTable, revision: UInt64)
    throws(CursorRefusal) -> [CursorState]
  {
    let current: [CursorState?] = ids.map { table[name, of: $0] }
    let existing: [CursorState] = current.compactMap { $0 }
    let hasOwnCommits: Bool = try checkRevision(of: existing)
    func state(_ log: UInt64, at offset: UInt64?) -> CursorState {
      var new: CursorState = CursorState()
      (new.name, new.log) = (name, log)
      guard let offset else { return new }
      (new.nextOffset, new.revision, new.metadata) = (offset, revision, metadata)
      new.missedEnd = missedEnd(of: table[name, of: log], at: offset)
      return new
    }
    guard nextOffset != nil, let offsets = topic?.offsets else {
      guard !existing.isEmpty else { throw .notFound }
      return existing.map { state($0.log, at: nil) }
    }
    var changed: [CursorState] = []
    for (place, old) in current.enumerated() {
      // The topic may have grown since the offsets were found.
      let wanted: UInt64 = place < offsets.count ? offsets[place] : 0
      let lowest: UInt64 = allowsRewind ? 0 : old?.nextOffset ?? 0
      var new: CursorState = state(ids[place], at: max(wanted, lowest))
      new.topicPartitions = place == 0 ? UInt32(ids.count) : 0
      new.isInFurtherPartition = place > 0 && old == nil
      if new.nextOffset != old?.nextOffset || new.topicPartitions != old?.topicPartitions
        || new.missedEnd != old?.missedEnd
      {
        changed.append(new)
      }
    }
    guard changed.isEmpty, !hasOwnCommits else { return changed }
    // The newest cursor has the metadata and the time of the whole.
    return existing.prefix(1).map { state($0.log, at: $0.nextOffset) }
  }

  /// Returns whether there are commits after `expectedRevision`. Throws unless their metadata shows them to be the caller's.
  private func checkRevision(of cursors: [CursorState]) throws(CursorRefusal) -> Bool {
    let newest: CursorState? = cursors.max { $0.revision < $1.revision }
    guard let expectedRevision, expectedRevision != newest?.revision ?? 0 else { return false }
    let later: [CursorState] = cursors.filter { $0.revision > expectedRevision }
    guard !metadata.isEmpty, !later.isEmpty, later.allSatisfy({ $0.metadata == metadata }) else {
      throw .otherRevision(newest)
    }
    return true
  }
}
