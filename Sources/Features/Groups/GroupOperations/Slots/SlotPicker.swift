import LogAPI
import LogOperations
import Replication

/// Fills a `SlotPage` with the records of some slots, from the chunks that it asks for. Without I/O.
///
/// It goes through the source in sweeps. A sweep begins at the position of a slot, and takes along the slots that it
/// reaches. Slots further ahead get sweeps and shares of the page of their own, so a lagging slot holds up no other.
struct SlotPicker {
  private struct Budget {
    var records: Int
    var bytes: Int
    /// See `SlotChunk.cost`.
    var cost: Int

    var isSpent: Bool { records <= 0 || bytes <= 0 || cost <= 0 }
  }

  /// A page ends after chunks of this cost, even without records.
  private static let maxCost = 16 << 20
  /// Beyond this number, losses are reported without the names of their logs.
  private static let maxNamedLosses = 100

  private(set) var page = SlotPage()
  private let slots: [UInt32]
  /// By slot: from where on the sweep takes its records; `.max` if it takes none.
  private var wanted: [UInt64]
  private var left: Budget
  /// What is left for this sweep.
  private var share = Budget(records: 0, bytes: 0, cost: 0)
  /// How far the sweep has come; nil before the first one.
  private var reached: UInt64?
  /// Whether the sweep has passed anything of the source.
  private var hasPassed = false
  /// Losses before this position are counted.
  private var countedUpTo: UInt64 = 0

  /// - Parameter slots: distinct, below `slotCount`, and as many as `positions`.
  init(slots: [UInt32], at positions: [UInt64], slotCount: Int, _ limits: BatchLimits) {
    self.slots = slots
    page.positions = positions
    wanted = Array(repeating: .max, count: slotCount)
    left = Budget(records: limits.records, bytes: limits.bytes, cost: Self.maxCost)
  }

  var isFull: Bool { left.isSpent }
  var lowest: UInt64 { page.positions.min() ?? .max }

  /// The position whose chunk `take` needs next; nil if the page is full, or all slots are at `end`.
  mutating func next(before end: UInt64) -> UInt64? {
    guard !isFull else { return nil }
    if let reached, reached < end, !share.isSpent { return reached }
    let starts = Set(page.positions.lazy.filter { $0 < end })
    let ahead = starts.filter { $0 > reached ?? .max }
    guard let start = ahead.min() ?? starts.min() else { return nil }
    // The lowest slots get half of the page, and in the end what the others have left.
    let parts = reached == nil ? min(2, starts.count) : max(1, ahead.count)
    share = Budget(
      records: max(1, left.records / parts), bytes: max(1, left.bytes / parts),
      cost: max(1, left.cost / parts))
    for (slot, position) in zip(slots, page.positions) {
      wanted[Int(slot)] = position >= start ? position : .max
    }
    (reached, hasPassed) = (start, false)
    return start
  }

  /// Goes on through a chunk that covers the result of `next`. The page ends before a record that is not permitted.
  /// - Returns: the log of such a record, if it is the first thing that some slots have to pass.
  mutating func take(_ chunk: SlotChunk, permits: (_ log: String) -> Bool) -> String? {
    guard let start = reached, chunk.positions.contains(start) else {
      preconditionFailure("the chunk \(chunk.positions) does not cover \(reached ?? 0)")
    }
    let (first, count) = (chunk.place(of: start), chunk.records.count)
    let isPermitted = chunk.logs.map { permits($0.name) }
    let denied =
      isPermitted.contains(false)
      ? chunk.records[first...].firstIndex { !isPermitted[Int($0.log)] } : nil
    let stop = pick(first..<(denied ?? count), of: chunk)
    let end = stop < count ? chunk.records[stop].position : chunk.positions.upperBound
    for loss in chunk.losses where loss.positions.overlaps(start..<end) {
      note(loss, within: start..<end, isNamed: !loss.log.isEmpty && permits(loss.log))
    }
    for place in slots.indices where wanted[Int(slots[place])] < end { page.positions[place] = end }
    reached = end
    left.cost -= chunk.cost
    share.cost -= chunk.cost
    if stop > first || (chunk.hasOffsets || chunk.hasOthers) && end > start { hasPassed = true }
    if hasPassed || left.cost <= 0 { page.shouldCommit = true }
    guard stop == denied else { return nil }
    left.records = 0
    return hasPassed ? nil : chunk.logs[Int(chunk.records[stop].log)].name
  }

  /// Moves the slots in a range without records to its end.
  mutating func skip(_ range: Range<UInt64>) {
    page.positions = page.positions.map { range.contains($0) ? range.upperBound : $0 }
    (reached, share.records) = (nil, 0)
  }

  /// Copies the wanted ones of these records. Returns the place of the first one that does not fit, or else the end.
  private mutating func pick(_ places: Range<Int>, of chunk: SlotChunk) -> Int {
    var lastLog = UInt32.max
    return chunk.bytes.withUnsafeBufferPointer { bytes in
      var next = places.lowerBound
      while let place = firstWanted(next..<places.upperBound, of: chunk) {
        next = place + 1
        let record = chunk.records[place]
        let range = Int(record.bytes.lowerBound)..<Int(record.bytes.upperBound)
        if share.isSpent { return place }
        guard range.count <= left.bytes || page.slots.isEmpty else {
          left.bytes = 0
          return place
        }
        if record.log != lastLog { beginRun(of: chunk.logs[Int(record.log)].name) }
        lastLog = record.log
        append(record, UnsafeBufferPointer(rebasing: bytes[range]))
      }
      return places.upperBound
    }
  }

  /// The only work that each member does for the records of the others.
  private func firstWanted(_ places: Range<Int>, of chunk: SlotChunk) -> Int? {
    var place = places.lowerBound
    while place < places.upperBound {
      let record = chunk.records[place]
      if record.position >= wanted[Int(record.slot)] { return place }
      place += 1
    }
    return nil
  }

  private mutating func beginRun(of log: String) {
    guard page.runs.last?.log != log else { return }
    let (records, bytes) = (page.slots.count, page.bytes.count)
    page.runs.append(.init(log: log, records: records..<records, bytes: bytes..<bytes))
  }

  @inline(__always)
  private mutating func append(_ record: SlotChunk.Record, _ bytes: UnsafeBufferPointer<UInt8>) {
    page.bytes.append(contentsOf: bytes)
    page.slots.append(record.slot)
    page.recordPositions.append(record.position)
    let run = page.runs.count - 1
    page.runs[run].records = page.runs[run].records.lowerBound..<page.slots.count
    page.runs[run].bytes = page.runs[run].bytes.lowerBound..<page.bytes.count
    (left.records, left.bytes) = (left.records - 1, left.bytes - bytes.count)
    (share.records, share.bytes) = (share.records - 1, share.bytes - bytes.count)
  }

  private mutating func note(_ loss: SlotChunk.Loss, within passed: Range<UInt64>, isNamed: Bool) {
    hasPassed = true
    var report = GroupLoss()
    report.cause = loss.cause.rawValue
    if isNamed, page.losses.count < Self.maxNamedLosses { report.log = loss.log }
    if loss.isExact {
      let new = loss.positions.clamped(to: passed).clamped(to: countedUpTo..<UInt64.max)
      (report.records, countedUpTo) = (UInt64(new.count), new.upperBound)
    }
    if let same = page.losses.firstIndex(where: { $0.log == report.log && $0.cause == report.cause }
    ) {
      page.losses[same].records += report.records
    } else {
      page.losses.append(report)
    }
  }
}
