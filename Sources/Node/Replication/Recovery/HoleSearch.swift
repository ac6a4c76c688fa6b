import ClusterProtocol
import CommitLog
import LogState
import Raft

/// Finds deletions whose entries a server lacks. A pack omits deleted and removed records, which leaves holes in a log.
///
/// A truncation deletes the oldest records, so all before its hole were deleted, too. Compaction removes only the hole. The
/// lost entries may even have turned it on, so a hole counts as a truncation only where compaction is ruled out.
///
/// Records that may be in unreadable entries prove nothing: they may be live.
struct HoleSearch<D: Disk> {
  /// What the search knows of one log.
  private struct Track {
    let offsets: Range<UInt64>
    let removed: DeletionVector
    /// Missing records that are not among `removed`.
    var holes: [Range<UInt64>] = []
    /// The offset after the last record that was found, and the size of `unreadable` then.
    var end: UInt64
    var faults = 0
    /// Missing records next to unreadable entries.
    var doubtful: [Range<UInt64>] = []

    init(_ offsets: Range<UInt64>, without removed: DeletionVector = DeletionVector()) {
      (self.offsets, self.removed, end) = (offsets, removed, offsets.lowerBound)
    }

    mutating func found(_ records: Range<UInt64>, afterFaults count: Int) {
      guard records.upperBound > end else { return }
      if records.lowerBound > end, count == faults {
        addHole(end..<records.lowerBound)
      } else if records.lowerBound > end {
        doubtful.append(end..<records.lowerBound)
      }
      (end, faults) = (records.upperBound, count)
    }

    /// A part is in one entry. So what a readable part lacks is a hole, also next to unreadable entries.
    mutating func found(
      _ stored: some Sequence<Range<UInt64>>, of part: Range<UInt64>, afterFaults count: Int
    ) {
      guard part.upperBound > end else { return }
      found(part.lowerBound..<part.lowerBound, afterFaults: count)
      faults = count
      for records in stored { found(records, afterFaults: count) }
      found(part.upperBound..<part.upperBound, afterFaults: count)
    }

    mutating func addHole(_ missing: Range<UInt64>) {
      var next: UInt64 = missing.lowerBound
      for run in removed.runs(from: next) {
        guard run.offsets.lowerBound < missing.upperBound else { break }
        if next < run.offsets.lowerBound { holes.append(next..<run.offsets.lowerBound) }
        next = run.offsets.upperBound
      }
      if next < missing.upperBound { holes.append(next..<missing.upperBound) }
    }
  }

  private let engine: LogEngine<D>
  private let state: ReplicatedState
  /// By the id of the log.
  private var tracks: [UInt64: Track] = [:]
  private var unreadable: [ClosedRange<UInt64>] = []

  /// - Parameter state: as of the log's last entry.
  init(_ engine: LogEngine<D>, _ state: ReplicatedState) {
    (self.engine, self.state) = (engine, state)
    let end = state.tail.nextOffset
    let start = min(max(state.start.offset, engine.offsets.lowerBound), end)
    tracks[0] = Track(start..<end)
    for log in state.logs.all { tracks[log.id] = Track(log.offsets, without: log.removed) }
  }

  /// - Parameters:
  ///   - evicted: the last entry that is only in the bucket. Its objects reflect no deletion that the log lacks.
  ///   - readsBucket: whether to look up where each log ends there. Otherwise a hole directly after that is not found.
  mutating func run(after evicted: UInt64, readsBucket: Bool) throws(CommitLogError)
    -> [MissedDeletion]
  {
    guard engine.lastPacked > 0, evicted == 0 || evicted + 1 < engine.firstIndex else { return [] }
    if evicted > 0, readsBucket {
      for (id, end) in try engine.evictedEnds(of: Set(tracks.keys), through: evicted)
      where end > tracks[id]?.end ?? 0 {
        tracks[id]?.end = end
      }
    } else if evicted > 0 {
      unreadable = [1...evicted]
    }
    try findHoles(from: evicted + 1)
    try resolveDoubts(from: evicted + 1)
    let mayLackRemovals: Bool = engine.packsLackRemoved
    return tracks.sorted { $0.key < $1.key }.compactMap {
      deletion(of: $0.key, $0.value, mayLackRemovals: mayLackRemovals)
    }
  }

  private func deletion(of id: UInt64, _ track: Track, mayLackRemovals: Bool) -> MissedDeletion? {
    let holes: [Range<UInt64>] = track.holes.sorted { $0.lowerBound < $1.lowerBound }
    guard let last = holes.last else { return nil }
    guard let log = state.logs[id: id] else {
      return MissedDeletion(log: 0, name: "default", start: last.upperBound)
    }
    let mayBeAborted: Bool = state.logs.openRecords(in: id).keptCount(in: last) == 0
    // A truncation to the end of a hole at the log's start deletes nothing else, and tells readers of their loss.
    guard
      log.settings.compacts || log.belongsToQueue
        || mayLackRemovals && (mayBeAborted || last.lowerBound > track.offsets.lowerBound)
    else {
      return MissedDeletion(log: id, name: log.name, start: last.upperBound)
    }
    let average: UInt64 = log.bytes / max(1, log.records)
    let runs: [DeletionVector.Run] = holes.map {
      DeletionVector.Run($0, bytes: average * UInt64($0.count))
    }
    return MissedDeletion(
      log: id, name: state.logs.shownName(of: log), removed: DeletionVector(runs),
      isOfQueue: log.belongsToQueue)
  }

  /// Segments have all their records, so only their headers are read.
  private mutating func findHoles(from first: UInt64) throws(CommitLogError) {
    let (reader, last) = (PieceReader(engine, reach: .bucket), state.position.index)
    var next: UInt64 = first
    while next <= last {
      let (faults, isPacked): (Int, Bool) = (unreadable.count, next < engine.firstIndex)
      do throws(CommitLogError) {
        let read = try reader.read(next...last) { part in
          if isPacked { return tracks[part.log] != nil }
          tracks[part.log]?.found(part.offsets, afterFaults: faults)
          return false
        }
        _ = read.allSatisfy { piece, bytes in
          tracks[piece.part.log]?.found(
            piece.storedOffsets(in: bytes), of: piece.part.offsets, afterFaults: faults)
          return true
        }
        next = read.indexes.upperBound + 1
      } catch {
        let end = try endOfFault(error, at: next)
        unreadable.append(next...end)
        next = end + 1
      }
    }
    let faults = unreadable.count
    for (id, track) in tracks {
      tracks[id]?.found(track.offsets.upperBound..<track.offsets.upperBound, afterFaults: faults)
    }
  }

  /// The links of a named log say in which entry a missing part was. If that entry is readable, the part was deleted.
  /// Sorted packs have no links, so some doubts may remain.
  private mutating func resolveDoubts(from first: UInt64) throws(CommitLogError) {
    let logs = Set(tracks.filter { $0.key != 0 && !$0.value.doubtful.isEmpty }.keys)
    for id in logs { follow(state.logs[id: id].map { Array($0.parts.roots) } ?? [], of: id) }
    let (reader, last) = (PieceReader(engine, reach: .bucket), state.position.index)
    var next: UInt64 = first
    while !logs.isEmpty, next <= last {
      do throws(CommitLogError) {
        let read = try reader.read(next...last) { logs.contains($0.log) }
        _ = read.allSatisfy { piece, bytes in
          follow(piece.links(in: bytes), of: piece.part.log)
          return true
        }
        next = read.indexes.upperBound + 1
      } catch {
        next = try endOfFault(error, at: next) + 1
      }
    }
  }

  private mutating func follow(_ links: [PartLink], of log: UInt64) {
    for link in links {
      guard tracks[log]?.doubtful.contains(where: { $0.contains(link.endOffset - 1) }) == true,
        !unreadable.contains(where: { $0.contains(link.index) })
      else { continue }
      tracks[log]?.addHole(link.endOffset - 1..<link.endOffset)
    }
  }

  /// The last entry to skip after a read from the entry `index` has failed. Throws errors that are not damage.
  private func endOfFault(
    _ error: CommitLogError, at index: UInt64
  ) throws(CommitLogError) -> UInt64 {
    switch error {
    case .corrupt, .incomplete: break
    default: throw error
    }
    guard index < engine.firstIndex else {
      return engine.segmentEnds.first { $0 >= index } ?? state.position.index
    }
    let gap = engine.packs.first { $0.isGap && $0.indexes.contains(index) }
    return min(gap?.indexes.upperBound ?? index, engine.firstIndex - 1)
  }
}
