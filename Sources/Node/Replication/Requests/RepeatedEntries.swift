import CommitLog
import LogState

/// Finds the committed entries from which the leader answers repeated atomic appends.
///
/// No other write may wait while the disk is read for one. So the repeat is refused, and the producer's next one finds the entry.
struct RepeatedEntries {
  enum Lookup {
    /// Nil if the entry was removed, or is damaged.
    case known(PendingEntry?)
    case reading
  }

  private static let maxCount: Int = 256

  /// Those that are being read, or whose producer has not asked again; the oldest first.
  private var entries: [(index: UInt64, lookup: Lookup)] = []

  /// - Parameter read: is called if the entry has to come from the disk. `add` takes it.
  mutating func find(_ index: UInt64, in engine: LogEngine<some Disk>, read: () -> Void) -> Lookup {
    if let place = entries.firstIndex(where: { $0.index == index }) {
      return entries[place].lookup.isKnown ? entries.remove(at: place).lookup : .reading
    }
    if let frames = try? engine.frames(from: index, through: index, maxBytes: 0, reach: .memory) {
      return .known(frames.pendingEntries()?.first)
    }
    if entries.count == Self.maxCount {
      guard let oldest = entries.firstIndex(where: { $0.lookup.isKnown }) else { return .reading }
      entries.remove(at: oldest)
    }
    entries.append((index, .reading))
    read()
    return .reading
  }

  mutating func add(_ entry: PendingEntry?, at index: UInt64) {
    guard let place = entries.firstIndex(where: { $0.index == index }) else { return }
    entries[place].lookup = .known(entry)
  }
}

extension RepeatedEntries.Lookup {
  fileprivate var isKnown: Bool { if case .known = self { true } else { false } }

  /// The answers to the requests of an atomic append that is in this entry.
  /// - Parameter ids: of the requests' logs.
  func placements(of requests: [AppendBatch.AtomicRequest], in ids: [UInt64], _ logs: LogTable)
    -> [AppendBatch.Placement]
  {
    guard case .known(let entry) = self else {
      let reason: String = "the offsets of an earlier attempt are being read from the disk"
      return requests.map { _ in .refused(.outcomeUnknown(reason: reason)) }
    }
    if entry == nil, requests.allSatisfy({ $0.route != nil }) {
      for request in requests { request.route?.forgetPlaces() }
      return requests.map { _ in .duplicate(firstOffset: 0) }
    }
    let found: [AppendBatch.Placement] = zip(requests, ids).compactMap { request, id in
      entry.flatMap { request.firstOffset(in: $0, of: id, logs) }.map {
        .duplicate(firstOffset: $0)
      }
    }
    return found.count == requests.count
      ? found : requests.map { _ in .refused(.producer(.tooOld)) }
  }
}
