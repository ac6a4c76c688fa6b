package import CommitLog
import LogState

/// The keys of a log, or of all partitions of a topic. A look-up touches only the partitions that have changed, have open
/// records, or have its key. One thread at a time may use it, with states of the logs that never go back.
package final class LookupIndex: @unchecked Sendable {
  /// The present state of the partition with a number; nil if it is deleted.
  package typealias States = (Int) -> IndexedLog?

  private struct Partition {
    /// `IndexedLog.goneCount` at the last update, and when the index last had none of those records.
    var goneCount: UInt64 = 0
    var goneAtPurge: UInt64?
    /// `IndexedLog.erasures` when its first record was mapped; nil before.
    var erasures: UInt64?
    /// Whether a purge has dropped keys of deleted records, and `losses` does not say so yet.
    var isPurged: Bool = false
  }

  /// The records of a partition from its stable end on. They are apart, because an abort brings a key's earlier record back.
  private struct Tail {
    let keys: KeyIndex
    let start: UInt64
    var open: OpenOffsets
  }

  /// The ids of the logs, by partition.
  package private(set) var logs: [UInt64] = []
  private let share: KeyIndexBudget.Share
  private let secret: (UInt64, UInt64)
  private let stable: KeyIndex
  private var partitions: [Partition] = []
  private var tails: [Int: Tail] = [:]
  private var queue: UpdateQueue = .init()
  /// The latest two of different partitions: one of them is not that of a given match.
  private var losses: [KeyMatches.Loss] = []
  /// By partition, the losses that are placed at its last entry until `lastDeleted` is known. They will move back, so they must
  /// not displace any of `losses`.
  private var roughLosses: [Int: KeyMatches.Loss] = [:]

  init(_ share: KeyIndexBudget.Share, secret: (UInt64, UInt64)) {
    (self.share, self.secret, stable) = (share, secret, KeyIndex(share, secret: secret))
  }

  package var bytes: Int { tails.values.reduce(stable.bytes) { $0 + $1.keys.bytes } }

  /// Where `update` reads next.
  package func cursor(of partition: Int, _ log: IndexedLog) -> LogCursor {
    guard stable.end(of: partition) >= log.stableEnd, let tail = tails[partition] else {
      return stable.cursor(of: partition)
    }
    return tail.keys.cursor(of: 0)
  }

  // MARK: Updates

  /// Begins a look-up, and returns its ticket for `next`.
  /// - Parameter changed: the partitions that may have changed since the last call.
  package func begin(in ids: [UInt64], changed: some Sequence<Int>) -> UInt64 {
    while logs.count < ids.count {
      queue.add(logs.count)
      logs.append(ids[logs.count])
      partitions.append(Partition())
    }
    for partition in changed { queue.add(partition) }
    return queue.ticket
  }

  /// The partition that needs `update`, and `finishUpdate` once that is current; nil if the look-up may ask for `matches`.
  package func next(for ticket: UInt64) -> Int? { queue.next(for: ticket) }

  package func update<D: Disk>(
    _ partition: Int, to log: IndexedLog, _ states: States, from reader: LogReader<D>,
    maxRecords: Int, reach: Reach
  ) throws(CommitLogError) -> KeyIndex.Progress {
    queue.beginUpdate()
    guard noteLoss(in: partition, log, reader, reach: reach) else { return .wouldBlock }
    partitions[partition].goneCount = log.goneCount
    partitions[partition].goneAtPurge = partitions[partition].goneAtPurge ?? log.goneCount
    partitions[partition].erasures = partitions[partition].erasures ?? log.erasures
    var progress: KeyIndex.Progress = try stable.update(
      from: reader, of: log.parts, as: partition, in: log.offsets.lowerBound..<log.stableEnd,
      maxRecords: maxRecords, reach: reach)
    if progress == .current, let tail = renewTail(of: partition, log) {
      progress = try tail.keys.update(
        from: reader, of: log.parts, in: log.stableEnd..<log.offsets.upperBound,
        maxRecords: maxRecords, reach: reach)
    }
    return progress == .full && purge(states) ? .behind : progress
  }

  package func finishUpdate() { queue.finishUpdate() }

  /// Notes deleted records whose keys the index does not know. Returns false if that would block.
  private func noteLoss<D: Disk>(
    in partition: Int, _ log: IndexedLog, _ reader: LogReader<D>, reach: Reach
  ) -> Bool {
    let start: UInt64 = log.offsets.lowerBound
    guard logs.count > 1, start > (partitions[partition].isPurged ? 0 : stable.end(of: partition))
    else { return true }
    guard reach != .memory || log.lastDeleted != nil else { return false }
    // While the place is unknown, the loss counts as the latest possible one.
    let place: RunPlace? =
      log.lastDeleted ?? (try? reader.local.place(before: start, of: log.parts))
    let loss = KeyMatches.Loss(in: partition, log, at: place)
    if place == nil { roughLosses[partition] = loss } else { addExact(loss) }
    partitions[partition].isPurged = false
    return true
  }

  private func addExact(_ loss: KeyMatches.Loss) {
    roughLosses[loss.partition] = nil
    losses.removeAll { $0.partition == loss.partition }
    losses = Array((losses + [loss]).sorted { $0.place > $1.place }.prefix(2))
  }

  /// Notes the rough losses again whose places have become known, and returns all losses.
  private func refineLosses(_ states: States) -> [KeyMatches.Loss] {
    var rough: [KeyMatches.Loss] = []
    for (partition, loss) in roughLosses.sorted(by: { $0.key < $1.key }) {
      if let log = states(partition), let place = log.lastDeleted {
        addExact(KeyMatches.Loss(in: partition, log, at: place))
      } else {
        rough.append(loss)
      }
    }
    return losses + rough
  }

  /// Starts over when most of a tail has become stable. Nil if all of the log is.
  private func renewTail(of partition: Int, _ log: IndexedLog) -> Tail? {
    let old: Tail? = tails.removeValue(forKey: partition)
    guard let open = log.open else { return nil }
    if let old, log.stableEnd - old.start <= log.offsets.upperBound - log.stableEnd {
      tails[partition] = Tail(keys: old.keys, start: old.start, open: open)
    } else {
      tails[partition] = Tail(
        keys: KeyIndex(share, secret: secret), start: log.stableEnd, open: open)
    }
    return tails[partition]
  }

  /// Forgets the keys whose last record is gone, if that frees a share of all: it visits each. Returns whether it has.
  private func purge(_ states: States) -> Bool {
    let all: [IndexedLog?] = partitions.indices.map(states)
    var gone: UInt64 = 0
    for (partition, log) in zip(partitions, all) {
      if let log, let before = partition.goneAtPurge { gone += max(log.goneCount, before) - before }
    }
    guard gone > UInt64(stable.keys / 16) else { return false }
    stable.purge { all[$0]?.has($1) == true }
    for number in partitions.indices {
      (partitions[number].goneAtPurge, partitions[number].isPurged) = (all[number]?.goneCount, true)
      queue.require(number)
      if let log = all[number] { rewindIfErased(number, log) }
    }
    return true
  }

  /// Unlike retention and compaction, an erasure can remove a key's last record and leave earlier ones, which the index has
  /// forgotten. Has the partition mapped again if that may have happened, and returns whether it has.
  @discardableResult
  private func rewindIfErased(_ partition: Int, _ log: IndexedLog) -> Bool {
    guard let known = partitions[partition].erasures, known != log.erasures else { return false }
    (partitions[partition].erasures, tails[partition]) = (nil, nil)
    stable.rewind(partition)
    queue.require(partition)
    return true
  }

  // MARK: Look-ups

  /// Nil if a record has gone since its partition's update. `next` then has more to do.
  /// - Parameter awaited: an open record of the key that the look-up has waited for. Once it is committed and stable, later open
  ///   ones do not count: a key that every transaction writes would never get an answer.
  package func matches(
    of key: [UInt8], after awaited: (partition: Int, offset: UInt64)? = nil, _ states: States
  ) -> KeyMatches? {
    var found = KeyMatches(losses: refineLosses(states))
    let skipsOpen: Bool =
      awaited.map {
        $0.offset < stable.end(of: $0.partition) && states($0.partition)?.has($0.offset) == true
      } ?? false
    for (partition, tail) in tails {
      guard let offset = tail.keys.lastOffset(of: key), offset >= stable.end(of: partition) else {
        continue
      }
      guard let log = states(partition), log.has(offset) else {
        tails[partition] = nil
        queue.require(partition)
        return nil
      }
      let isOpen: Bool = tail.open.producer(at: offset) != nil
      if isOpen && skipsOpen { continue }
      found.all.append(.init(partition: partition, log: log, offset: offset, isOpen: isOpen))
    }
    let inTails = Set<Int>(found.all.map(\.partition))
    for (partition, offset) in stable.lastOffsets(of: key) where !inTails.contains(partition) {
      guard let log = states(partition),
        log.has(offset) || log.goneCount == partitions[partition].goneCount
      else {
        queue.require(partition)
        return nil
      }
      if log.has(offset) {
        found.all.append(.init(partition: partition, log: log, offset: offset))
      } else if offset < log.offsets.lowerBound {
        found.losses.append(KeyMatches.Loss(in: partition, log, at: log.lastDeleted))
      } else if rewindIfErased(partition, log) {
        return nil
      }
    }
    found.all.sort { $0.partition < $1.partition }
    return found
  }
}
