import Indexing
import Terms
import ClusterProtocol
import CommitLog
import LogOperations
import ReplicaAccess
import LogAPI
import Replication
import LogState
import NIOCore

/// Finds the chunks of a group's source: among the shared ones, or else in the log.
struct SlotScan: Sendable {
  /// Size of the records in a chunk of one log.
  private static let chunkBytes = 256 << 10
  /// What `OrderReader` reads at a time.
  private static let orderStepBytes = 1 << 20

  let source: GroupSource
  let key: SharedChunks.Key
  private let list: TopicList?
  private let core: LogServiceCore
  private let eventLoop: any EventLoop

  init(_ group: ConsumerGroup, on loop: ServiceLoop) {
    source = group.source
    list = source.log == nil ? TopicList(names: source.names, prefixes: source.prefixes) : nil
    key = SharedChunks.Key(group: group.id, startedAsOf: group.startedAsOf)
    (core, eventLoop) = (loop.core, loop.eventLoop)
  }

  /// A chunk that was scanned before, unless records of it were deleted or removed since.
  func shared(at position: UInt64) -> SlotChunk? {
    guard let chunk = core.groupFeature.chunks.chunk(at: position, of: key) else { return nil }
    let isLive: Bool = chunk.logs.allSatisfy { held in
      guard let log = core.log(id: held.id), log.offsets.contains(held.offsets.lowerBound) else {
        return false
      }
      return log.removed.keptCount(in: held.offsets) == UInt64(held.count)
    }
    return isLive ? chunk : nil
  }

  /// The changes that erasures have taken from the group, wherever they lie: see `MissedChange`. A shared chunk may be older.
  var missedChanges: [SlotChunk.Loss] {
    core.runner.logs.missedChanges(of: source, since: key.startedAsOf).map {
      .init(positions: $0.end - 1..<$0.end, log: $0.log, cause: .truncated)
    }
  }

  /// Scans a source of one log. Nil if that needs the disk and must not block, or retention has just moved the start.
  func scan(
    _ log: LogHandle, from offset: UInt64,
    _ readers: (batcher: RunBatcher, single: LogReader<LinuxDisk>),
    reach: Reach
  ) throws(OperationError) -> SlotChunk? {
    var chunk = SlotChunk(offset..<max(offset, log.offsets.lowerBound))
    guard chunk.positions.isEmpty else {
      chunk.losses = [
        .init(positions: chunk.positions, log: log.name, cause: .truncated, isExact: true)
      ]
      return chunk
    }
    var cursor = LogCursor(nextOffset: offset)
    let limits = RunBatcher.Limits(
      log: log.parts, offset: log.stableEnd, records: .max, bytes: Self.chunkBytes)
    do throws(CommitLogError) {
      if let (matches, next) = try source.search(
        log, in: offset..<max(offset, log.stableEnd),
        BatchLimits(records: .max, bytes: Self.chunkBytes),
        on: core, readers.single, reach: reach)
      {
        return share(SlotChunk(offset..<next, with: matches, of: log, source))
      }
      // The index is quicker, even if it needs another thread.
      if reach == .memory, log.isIndexed, !source.filter.isEmpty { return nil }
      _ = try readers.batcher.read(&cursor, limits, reach: reach) { run in
        chunk.add(run, at: run.firstOffset, of: (log.id, log.name), source)
      }
    } catch .offsetTruncated {
      return nil
    } catch {
      throw core.failure(of: error)
    }
    (chunk.positions, chunk.hasOffsets) = (offset..<cursor.nextOffset, true)
    return share(chunk)
  }

  /// Scans whole entries of a source of several logs. Nil at an open record, or if retention or packing was faster.
  /// May wait for the disk.
  func scan(from position: UInt64, _ reader: OrderReader<LinuxDisk>) throws(OperationError)
    -> SlotChunk?
  {
    let committed = core.runner.logs
    var logs = core.runner.readable(committed)
    logs.wanted = list
    let first = max(1, GroupPosition.index(position))
    let start = min(position, Self.position(first))
    var place = OrderPosition(index: first)
    place.cursors = source.startOffsets
    var chunk = SlotChunk(start..<start)
    var passed: [(log: UInt64, positions: Range<UInt64>)] = []
    func pass(_ count: UInt64, of log: UInt64, before end: UInt64) {
      if count > 0 { passed.append((log, end - count..<end)) }
    }
    func isWanted(_ log: LogLabel) -> Bool { source.contains(log) }
    do throws(CommitLogError) {
      _ = try reader.skipRemoved(&place, logs, isWanted)
      let only = topics(from: first, committed)
      try reader.read(&place, through: .max, logs, isWanted, only: only) { found in
        let (before, id) = (found.position(after: 0), found.log.id)
        let position = Self.position(before.index) + UInt64(before.record)
        pass(found.lost, of: id, before: Self.position(before.index) + UInt64(found.lostEnd))
        chunk.add(found.run, at: position, of: (id, found.log.name), source)
        return found.run.count
      } passDeleted: { log, index, records in
        pass(
          UInt64(records.count), of: log, before: Self.position(index) + UInt64(records.upperBound))
      }
      chunk.positions = start..<Self.position(place.index)
      chunk.losses =
        try losses(among: passed, committed) + removed(first..<place.index, committed, reader)
    } catch .offsetTruncated {
      return nil
    } catch {
      throw core.failure(of: error)
    }
    if place.index <= committed.index { chunk.cost = max(chunk.cost, Self.orderStepBytes) }
    return share(chunk)
  }

  /// The source as a list; nil if all entries have to be read, also because no links lead to the records of a deleted log.
  private func topics(from index: UInt64, _ logs: CommittedLogs) -> TopicList? {
    guard let list else { return nil }
    let forgotten = logs.deletions.forgotten(ofGroup: key.group)
    let hasDeleted =
      forgotten.index > key.startedAsOf && forgotten.lastIndex >= index
      || logs.deletions.logs(deletedAfter: max(key.startedAsOf, index)).contains {
        $0.lastIndex >= index && source.contains($0.name)
      }
    return hasDeleted ? nil : list
  }

  private func share(_ chunk: SlotChunk) -> SlotChunk? {
    guard !chunk.positions.isEmpty else { return nil }
    core.groupFeature.chunks.add(chunk, of: key, on: eventLoop)
    return chunk
  }

  /// The position before an entry.
  static func position(_ index: UInt64) -> UInt64 { GroupPosition.of(index: index, record: 0) }

  // MARK: - Losses in several logs

  /// Those of the deleted records in whole entries that the source has lost since the group's start.
  private func losses(
    among passed: [(log: UInt64, positions: Range<UInt64>)], _ logs: CommittedLogs
  ) -> [SlotChunk.Loss] {
    guard !passed.isEmpty else { return [] }
    let trimmed = Set(logs.deletions.logs(trimmedAfter: key.startedAsOf))
    let deleted = Dictionary(
      logs.deletions.logs(deletedAfter: key.startedAsOf).map { ($0.id, $0) }
    ) { $1 }
    let forgotten = logs.deletions.forgotten(ofGroup: key.group)
    return passed.compactMap { id, positions in
      if let name = logs.named.name(of: id) {
        return trimmed.contains(id)
          ? .init(positions: positions, log: name, cause: .truncated) : nil
      }
      let isLoss =
        deleted[id].map { source.contains($0.name) && positions.lowerBound < $0.end }
        ?? (forgotten.index > key.startedAsOf && positions.lowerBound < forgotten.end)
      guard isLoss else { return nil }
      let kept: Range<UInt64> = positions.clamped(to: 0..<(deleted[id]?.end ?? .max))
      return .init(positions: kept, log: deleted[id]?.name ?? "", cause: .logDeleted)
    }
  }

  /// The losses in entries that are partial or removed. There, any position up to a log's last deleted record may have had one.
  private func removed(
    _ entries: Range<UInt64>, _ logs: CommittedLogs, _ reader: OrderReader<LinuxDisk>
  ) throws(CommitLogError) -> [SlotChunk.Loss] {
    let (first, end) = (entries.lowerBound, min(entries.upperBound, reader.reader.firstWholeEntry))
    guard first < end else { return [] }
    var losses: [SlotChunk.Loss] = []
    func add(_ log: String, _ cause: OrderGap.Cause, before limit: UInt64) {
      guard limit > Self.position(first), log.isEmpty || source.contains(log) else { return }
      let positions = Self.position(first)..<min(limit, Self.position(end))
      losses.append(.init(positions: positions, log: log, cause: cause))
    }
    let (deletions, since) = (logs.deletions, max(key.startedAsOf, first - 1))
    let forgotten = deletions.forgotten(ofGroup: key.group)
    if forgotten.index > since { add("", .logDeleted, before: forgotten.end) }
    for log in deletions.logs(deletedAfter: since) {
      add(log.name, .logDeleted, before: log.end)
    }
    for id in deletions.logs(trimmedAfter: since) {
      guard let name = logs.named.name(of: id), source.contains(name) else { continue }
      if let exact = deletions.deletedEnd(of: id) {
        add(name, .truncated, before: exact)
      } else {
        let last = try reader.lastDeletedIndex(of: id, .init(logs))
        let exact: UInt64? =
          (first..<end).contains(last) ? try reader.deletedEnd(of: id, in: last, .init(logs)) : nil
        add(name, .truncated, before: exact ?? Self.position(min(last, end) + 1))
      }
    }
    // After a snapshot, this server may lack records of whose deletion it does not know yet.
    guard case let kept = reader.reader.firstKeptEntry, first < kept else { return losses }
    for name in core.runner.incompleteLogs(in: logs, where: source.contains) {
      add(name, .truncated, before: Self.position(kept))
    }
    return losses
  }
}
