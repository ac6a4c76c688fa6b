import CommitLog
import LogState

extension AppendBatch.AtomicRequest {
  var route: KeyRoute? { condition?.route?.takeUnretainedValue() }

  /// Each record with the id of its partition and its number in the request, partition by partition; nil without a route.
  /// - Parameter id: of the request's log. Partitions have the same settings, so all take records if that one does.
  func routed(in id: UInt64, _ logs: LogTable, entry index: UInt64)
    -> [(log: UInt64, records: BatchRecords, number: Int)]?
  {
    guard let route else { return nil }
    let singles: [BatchRecords] = records.singles
    let topic: String = LogTable.topic(ofPartition: log ?? "") ?? log ?? LogLabel.default.name
    return route.divide(among: max(1, logs[id: id]?.partitions ?? 0), in: index).flatMap { share in
      guard let target = logs.id(of: LogTable.name(ofPartition: share.partition, of: topic)) else {
        preconditionFailure("the topic \(topic) lacks its partition \(share.partition)")
      }
      return share.records.map { (target, singles[$0], $0) }
    }
  }

  /// The offset of the first record if an earlier attempt of the request is in `entry`. Also completes `route`.
  /// - Parameter id: of the request's log.
  func firstOffset(in entry: PendingEntry, of id: UInt64, _ logs: LogTable) -> UInt64? {
    guard let route else {
      return entry.offsets(of: id).flatMap { $0.count == records.count ? $0.lowerBound : nil }
    }
    let all: [NamedLog] = logs[id: id].map(logs.partitions) ?? []
    let ids: [UInt64] = all.isEmpty ? [id] : all.map(\.id)
    // Partitions may have been added since. Those with the entry's own time may be older or newer than it.
    let time: UInt64 = entry.header.logTime
    let fewest: Int = max(1, all.count { $0.created < time })
    let most: Int = max(1, all.count { $0.created <= time })
    let present: Set<UInt64> = Set(entry.parts.map(\.log) + [0])
    let isPresent: [Bool] = ids.map(present.contains)
    let needed: Int = (isPresent.lastIndex(of: true) ?? 0) + 1
    for count in (fewest...most).reversed()
    where count >= needed
      && route.hashes.allSatisfy({ $0 == 0 || isPresent[Int(($0 - 1) % UInt64(count))] })
    {
      let fits: Bool = route.divide(among: UInt32(count), in: entry.header.index).allSatisfy {
        guard let offsets = entry.offsets(of: ids[Int($0.partition)]),
          offsets.count == $0.records.count
        else { return false }
        for (record, offset) in zip($0.records, offsets) { route.offsets[record] = offset }
        return true
      }
      if fits { return route.offsets[0] }
    }
    return nil
  }
}
