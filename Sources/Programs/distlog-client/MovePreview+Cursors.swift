import DistlogClient

extension MovePreview {
  /// Counts what a move of a cursor in all partitions of a topic does.
  init(
    moving cursor: Cursor, inTopic topic: String, to start: ConsumeOptions.Start,
    _ client: DistlogClient
  )
    async throws
  {
    self.init()
    let partitions: [Cursor] = cursor.partitions.isEmpty ? [cursor] : cursor.partitions
    if case .tail = start {
      // The last records of a topic are not those of each partition.
      var options: ConsumeOptions = .init(log: topic)
      (options.start, options.stop) = (start, .end)
      (options.readsAllPartitions, options.isLinearizable) = (true, true)
      var unread: UInt64 = 0
      for try await record in client.consume(options) {
        let place = Int(record.partition ?? 0)
        let isPassed: Bool =
          place < partitions.count && record.offset < partitions[place].nextOffset
        if isPassed { repeated += 1 } else { unread += 1 }
      }
      skipped = cursor.lag - min(cursor.lag, unread)
      return
    }
    for (place, partition) in partitions.enumerated() {
      let log: String = "\(topic)@\(place)"
      let target: UInt64 = try await client.offset(of: start, in: log)
      if target < partition.nextOffset {
        repeated += await client.recordCount(target..<partition.nextOffset, in: log)
      } else if target > partition.nextOffset {
        let left: UInt64 = try await client.recordCount(from: target, in: log)
        skipped += partition.lag - min(partition.lag, left)
      }
    }
  }
}

extension DistlogClient {
  fileprivate func recordCount(from offset: UInt64, in log: String) async throws -> UInt64 {
    let end: UInt64 = try await endOffset(of: log)
    return await recordCount(offset..<max(offset, end), in: log)
  }
}
