import LogOperations
import Indexing
import Terms
import CommitLog
import LogAPI
import Replication
import LogState

/// All records of a group's source in a range of positions that pass its filter, with their slots. The members of the group share it.
struct SlotChunk: Sendable {
  struct Record {
    let position: UInt64
    /// Where it is in `bytes`.
    let bytes: Range<UInt32>
    let slot: UInt32
    /// Its place in `logs`.
    let log: UInt32
  }

  struct Log {
    let id: UInt64
    let name: String
    /// From its first record in the chunk to after its last.
    var offsets: Range<UInt64>
    /// Of all records there, also those that the filter has left out.
    var count: Int = 0
  }

  /// Deleted records.
  struct Loss {
    let positions: Range<UInt64>
    /// Empty if it is not known.
    let log: String
    let cause: OrderGap.Cause
    /// Whether each of the positions had a lost record.
    var isExact = false
  }

  var positions: Range<UInt64>
  /// Whether the positions are those of one log. Then each has had a record.
  var hasOffsets: Bool = false
  /// Whether the group's filter has left records out.
  private(set) var hasOthers: Bool = false
  var losses: [Loss] = []
  /// About how many bytes were read for it, also of other logs.
  var cost = 0
  /// Invariant: the positions ascend.
  private(set) var records: [Record] = []
  private(set) var bytes: [UInt8] = []
  private(set) var logs: [Log] = []
  private var placeOfLog: [UInt64: UInt32] = [:]

  init(_ positions: Range<UInt64>) { self.positions = positions }

  var memoryBytes: Int {
    512 + bytes.capacity + records.capacity * MemoryLayout<Record>.stride
      + (logs.count + losses.count) * 96
  }

  /// Adds records, of which the first has `position`. Removed records keep their positions.
  mutating func add(
    _ run: RecordRun, at position: UInt64, of log: (id: UInt64, name: String), _ source: GroupSource
  ) {
    guard run.count > 0 else { return }
    let place = placeOfLog[log.id] ?? UInt32(logs.count)
    if place == logs.count {
      placeOfLog[log.id] = place
      logs.append(Log(id: log.id, name: log.name, offsets: run.offsets))
    }
    logs[Int(place)].offsets = logs[Int(place)].offsets.lowerBound..<run.endOffset
    logs[Int(place)].count += run.count
    let (logSlot, filter): (UInt32, TermSet) = (source.slot(ofLog: log.name), source.filter)
    let takesAll: Bool = filter.isEmpty
    if records.isEmpty, takesAll { records.reserveCapacity(run.count) }
    var start: UInt32 = UInt32(bytes.count)
    for stored in StoredRecords(run) {
      guard takesAll || filter.matches(stored.content) else {
        hasOthers = true
        continue
      }
      let offset = stored.offset
      guard let record = RecordView(stored: stored.content) else {
        preconditionFailure("the verified record \(offset) of \(log.name) is malformed")
      }
      let end = start + UInt32(stored.field.count)
      let slot = source.slot(key: record.key, offset: offset, logSlot: logSlot)
      records.append(
        Record(
          position: position + (offset - run.firstOffset), bytes: start..<end, slot: slot,
          log: place))
      start = end
      if !takesAll { bytes.append(contentsOf: stored.field) }
    }
    if takesAll { bytes.append(contentsOf: run.bytes) }
    cost += run.bytes.count
  }

  /// Makes the chunk of a source of one log from the records that its index has found.
  init(
    _ positions: Range<UInt64>, with matches: [TermSearch.Match], of log: LogHandle,
    _ source: GroupSource
  ) {
    self.init(positions)
    hasOffsets = true
    matches.withRun { add($0, at: $0.firstOffset, of: (log.id, log.name), source) }
    guard let held = logs.first?.offsets else { return }
    logs[0].count = Int(log.removed.keptCount(in: held))
  }

  /// The place in `records` of the first one at `position` or later.
  func place(of position: UInt64) -> Int {
    var (low, high) = (0, records.count)
    while low < high {
      let middle = (low + high) / 2
      if records[middle].position < position { low = middle + 1 } else { high = middle }
    }
    return low
  }
}
