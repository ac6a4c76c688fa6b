import ClusterProtocol
import CommitLog

/// The records of open transactions, as the runs that their aborts would remove.
struct OpenRecords: Sendable {
  /// The first record of one transaction in one log.
  struct First: Keyed {
    /// Log and offset.
    let key: NumberPair
    let producer: UInt64
    /// Its entry. After a truncation into the transaction's records, it may be an earlier one.
    var index: UInt64

    var log: UInt64 { key.major }
    var offset: UInt64 { key.minor }
  }

  /// All records of one transaction in one log.
  struct Share: Keyed {
    /// Producer id and log.
    let key: NumberPair
    let firstOffset: UInt64
    var runs: DeletionVector

    var log: UInt64 { key.minor }
  }

  /// Invariant: has one element for each of `shares`.
  private var firsts: SortedTree<First> = SortedTree()
  private var shares: SortedTree<Share> = SortedTree()
  /// The encoded size of all runs. Aborts add no more than this to the deletion vectors.
  private(set) var bytes: Int = 0

  var isEmpty: Bool { shares.count == 0 }

  /// Their ids, ascending.
  var logs: [UInt64] {
    var (ids, next): ([UInt64], UInt64) = ([], 0)
    while let found = firsts.first(from: NumberPair(next, 0)) {
      ids.append(found.log)
      next = found.log + 1
    }
    return ids
  }

  /// By log and first offset.
  var states: [OpenRecordsState] {
    firsts.all.map { (first: First) -> OpenRecordsState in
      var state: OpenRecordsState = OpenRecordsState()
      (state.producer, state.log, state.index) = (first.producer, first.log, first.index)
      state.runs = share(of: first.producer, in: first.log)?.runs.encoded ?? []
      return state
    }
  }

  func first(in log: UInt64) -> First? {
    firsts.first(from: NumberPair(log, 0)).flatMap { $0.log == log ? $0 : nil }
  }

  func share(of producer: UInt64, in log: UInt64) -> Share? { shares[NumberPair(producer, log)] }

  func all(in log: UInt64) -> DeletionVector {
    var runs: [DeletionVector.Run] = []
    for first in firsts.elements(from: NumberPair(log, 0), while: { $0.log == log }) {
      if let found = share(of: first.producer, in: log) { runs += found.runs.runs() }
    }
    return DeletionVector(runs.sorted { $0.offsets.lowerBound < $1.offsets.lowerBound })
  }

  /// Adds records that follow the transaction's others in the log. Returns whether they are its first ones there.
  mutating func add(_ runs: DeletionVector, of producer: UInt64, to log: UInt64, in index: UInt64)
    -> Bool
  {
    var growth: Int?
    shares.change(NumberPair(producer, log)) { share in
      let before: Int = share.runs.encodedBytes
      share.runs.add(runs, in: 0..<UInt64.max)
      growth = share.runs.encodedBytes - before
    }
    bytes += growth ?? runs.encodedBytes
    var ascending: DeletionVector.Runs = runs.runs()
    guard growth == nil, let offset = ascending.next()?.offsets.lowerBound else { return false }
    shares.insert(Share(key: NumberPair(producer, log), firstOffset: offset, runs: runs))
    firsts.insert(First(key: NumberPair(log, offset), producer: producer, index: index))
    return true
  }

  mutating func removeAll(of producer: UInt64) -> [Share] {
    let found: [Share] = shares.elements(from: NumberPair(producer, 0)) { $0.key.major == producer }
    for share in found.reversed() { remove(share) }
    return found
  }

  /// Forgets the records of a log before `start`.
  mutating func trim(_ log: UInt64, before start: UInt64) {
    let end: NumberPair = NumberPair(log, start)
    for first in firsts.elements(from: NumberPair(log, 0), while: { $0.key < end }) {
      guard var rest = share(of: first.producer, in: log) else { continue }
      remove(rest)
      rest.runs.trim(before: start)
      _ = add(rest.runs, of: first.producer, to: log, in: first.index)
    }
  }

  mutating func setIndex(_ index: UInt64, of first: First) {
    firsts.change(first.key) { $0.index = index }
  }

  private mutating func remove(_ share: Share) {
    shares.remove(share.key)
    firsts.remove(NumberPair(share.log, share.firstOffset))
    bytes -= share.runs.encodedBytes
  }
}
