import ClusterProtocol

/// A consumer of a whole topic has a cursor of one name in each partition. In a partition that was added since its last
/// commit it has none, but stands at offset 0.
extension CursorTable {
  /// The offset of the cursor `name` in each of a topic's partitions; nil where it has not begun.
  package func offsets(of name: String, in partitions: [NamedLog]) -> [UInt64?] {
    let added: Int = firstAdded(for: name, in: partitions) ?? partitions.count
    return partitions.enumerated().map { place, log in
      self[name, of: log.id]?.nextOffset ?? (place >= added ? 0 : nil)
    }
  }

  /// The ids of the partitions in which some consumer stands at offset 0 without a cursor.
  /// - Parameter ids: of the logs that have cursors.
  package func laterPartitions(ofLogs ids: some Sequence<UInt64>, in logs: LogTable) -> [UInt64] {
    guard count > 0 else { return [] }
    return ids.flatMap { (id: UInt64) -> [UInt64] in
      guard let first = logs[id: id], first.partitions > 1,
        LogTable.topic(ofPartition: first.name) == nil,
        logs[LogTable.name(ofPartition: first.partitions - 1, of: first.name)]?.created
          != first.created
      else { return [] }
      let partitions: [NamedLog] = logs.partitions(of: first)
      let names: [(name: String, added: Int)] = page("", after: "", of: id, limit: .max)
        .filter { KafkaGroupName.group(ofCursor: $0.name) == nil }
        .compactMap { cursor in
          firstAdded(for: cursor.name, in: partitions).map { (cursor.name, $0) }
        }
      return partitions.enumerated().compactMap { place, log in
        names.contains { place >= $0.added && self[$0.name, of: log.id] == nil } ? log.id : nil
      }
    }
  }

  /// The first partition without the cursor, if the topic has grown there or earlier. A cursor of partition 0 alone that has
  /// moved since then is that of a consumer of the plain name.
  private func firstAdded(for name: String, in partitions: [NamedLog]) -> Int? {
    guard let missing = partitions.firstIndex(where: { self[name, of: $0.id] == nil }),
      case let created = partitions[missing].created, created > partitions[0].created,
      missing > 1 || self[name, of: partitions[0].id]?.updated ?? 0 <= created
    else { return nil }
    return missing
  }
}
