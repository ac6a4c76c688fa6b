import ClusterProtocol
import CommitLog
import LogState
import Raft

/// Finds deletions whose entries a server lacks. A pack omits deleted records, which leaves a hole in a log whose older
/// records are still here. Only the oldest records can be deleted, so all before the hole were deleted, too.
///
/// Records that may be in unreadable entries prove nothing: they may be live.
struct HoleSearch<D: Disk> {
  /// What the search knows of one log.
  private struct Track {
    let name: String
    let offsets: Range<UInt64>
    /// The end of the last hole.
    var start: UInt64
    /// The offset after the last record that was found, and the size of `unreadable` then.
    var end: UInt64
    var faults = 0
    /// Missing records next to unreadable entries.
    var doubtful: [Range<UInt64>] = []

    init(_ name: String, _ offsets: Range<UInt64>) {
      (self.name, self.offsets) = (name, offsets)
      (start, end) = (offsets.lowerBound, offsets.lowerBound)
    }

    mutating func found(_ records: Range<UInt64>, afterFaults count: Int) {
      guard records.upperBound > end else { return }
      if records.lowerBound > end, count == faults {
        start = records.lowerBound
      } else if records.lowerBound > end {
        doubtful.append(end..<records.lowerBound)
      }
      (end, faults) = (records.upperBound, count)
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
    tracks[0] = Track("default", start..<end)
    for log in state.logs.all { tracks[log.id] = Track(log.name, log.offsets) }
  }

  mutating func run() throws(CommitLogError) -> [MissedDeletion] {
    guard engine.lastPacked > 0 else { return [] }
    try findHoles()
    try resolveDoubts()
    return tracks.sorted { $0.key < $1.key }.compactMap { id, track in
      track.start > track.offsets.lowerBound
        ? MissedDeletion(log: id, name: track.name, start: track.start) : nil
    }
  }

  private mutating func findHoles() throws(CommitLogError) {
    let (reader, last) = (PieceReader(engine), state.position.index)
    var next: UInt64 = 1
    while next <= last {
      let faults = unreadable.count
      do throws(CommitLogError) {
        let read = try reader.read(next...last) { part in
          tracks[part.log]?.found(part.baseOffset..<part.endOffset, afterFaults: faults)
          return false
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
  private mutating func resolveDoubts() throws(CommitLogError) {
    let logs = Set(tracks.filter { $0.key != 0 && !$0.value.doubtful.isEmpty }.keys)
    for id in logs { follow(state.logs[id: id].map { Array($0.parts.roots) } ?? [], of: id) }
    let (reader, last) = (PieceReader(engine), state.position.index)
    var next: UInt64 = 1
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
      guard let track = tracks[log], link.endOffset > track.start,
        track.doubtful.contains(where: { $0.contains(link.endOffset - 1) }),
        !unreadable.contains(where: { $0.contains(link.index) })
      else { continue }
      tracks[log]?.start = link.endOffset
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
