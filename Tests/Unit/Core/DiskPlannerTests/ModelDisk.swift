import DiskPlanner

/// A disk of numbers that carries out the planner's steps, and knows by itself which ones it could not take.
struct ModelDisk {
  struct Breach: Error { let what: String }

  static let segment: UInt64 = 128_000
  private static let header = LogFile.packHeaderBytes

  var terms = DiskTerms(segmentBytes: segment)
  var unused: UInt64 = 100 * segment
  var reserve = segment
  var isCold = false
  var hasHardLinks = true
  /// The unused space without which no segment can be closed or removed.
  var checkpoint: UInt64 = 0
  /// Whether another program takes all that is freed.
  var isBesieged = false
  /// The size of records in a pack, in percent of that in a segment.
  var packedPercent: UInt64 = 100
  /// The size that a copy with the help of the reserve turns out to have, in percent of the counted one.
  var compressedPercent: UInt64 = 100
  var checkpoints: (current: UInt64, oldest: UInt64, largestLater: UInt64) = (0, 0, 0)
  var hasStandIn = false
  var mayLackRecords = false
  var awaitsUpgrade = false
  var isSweeping = false
  /// The last entry of the packs that were fetched, which may be beyond the floor.
  var fetched: UInt64 = 0
  private(set) var files: [LogFile] = []
  /// The size of each file's live records in a pack.
  private(set) var live: [UInt64] = []
  /// The last entry before the floor.
  private(set) var packed: UInt64 = 0
  private var liveBytes: UInt64 = 0
  private var futile: Set<ClosedRange<UInt64>> = []
  private var incompressible: Set<ClosedRange<UInt64>> = []

  init() {
    (terms.mayPack, terms.mayLink, terms.mayCompress, terms.applied) = (true, true, true, .max)
  }

  /// Adds a file of the next ten entries.
  mutating func add(_ kind: LogFile.Kind, livePercent: UInt64, bytes: UInt64 = segment) {
    let first = (files.last?.last ?? 0) + 1
    var file = LogFile(kind, first...first + 9, bytes: bytes)
    file.sweptIndex = 0
    files.append(file)
    live.append(file.packBytes * livePercent * (kind == .sortedPack ? 100 : packedPercent) / 10_000)
    liveBytes += live[live.count - 1]
    if file.isPack { packed = file.last }
  }

  var layout: DiskLayout {
    var layout = DiskLayout(
      terms, files: files,
      coverage: PackCoverage(floor: packed + 1, lastPacked: max(packed, fetched)),
      room: DiskRoom(unused: unused, free: unused + reserve, reserveForPack: reserve))
    (layout.liveBytes, layout.futile, layout.isOldestCold) = (liveBytes, futile, isCold)
    (layout.checkpoints.current, layout.checkpoints.oldest, layout.checkpoints.largestLater) =
      checkpoints
    (layout.checkpoints.hasStandIn, layout.mayLackRecords) = (hasStandIn, mayLackRecords)
    (layout.awaitsUpgrade, layout.isSweeping) = (awaitsUpgrade, isSweeping)
    layout.incompressible = incompressible
    return layout
  }

  /// Takes all steps, run after run, and returns the plans, of which the last waits.
  mutating func run() throws -> [DiskPlan] {
    var (plans, known): ([DiskPlan], DiskLayout) = ([], layout)
    while plans.count < 50 {
      plans.append(CleaningPlanner(known).next)
      switch plans.last {
      case .step(let step, _): if !known.goesOn(after: try take(step)) { known = layout }
      case .wait(.nextRun): known = layout
      default: return plans
      }
    }
    throw Breach(what: "the steps do not end: \(plans.suffix(4))")
  }

  private mutating func take(_ step: DiskStep) throws -> DiskStep.Outcome {
    if step.concernsFloor, unused < checkpoint { return .stuck }
    switch step {
    case .count(let file):
      let place = try place(of: file, moves: false)
      files[place].live = .counted(live[place])
      return .counted(file, live[place])
    case .copy(let file, .compressed):
      let place = try place(of: file)
      let new = live[place] * compressedPercent / 100
      guard new < file.packBytes * 3 / 4, new + Self.header <= unused + reserve else {
        incompressible.insert(file.indexes)
        return .tooLarge(new)
      }
      live[place] = new
      return try replace(at: place, count: 1, .smaller)
    case .copy(let file, let size): return try replace(at: place(of: file), count: 1, size)
    case .sweep(let file):
      try require(terms.sweep > 0, "only an erasure sweeps")
      return try replace(at: place(of: file), count: 1, .noLarger)
    case .merge(let left, let right):
      try require(right.isPack && right.first == left.last + 1, "only neighboring packs are merged")
      return try replace(at: place(of: left), count: 2, .noLarger)
    case .link(let file):
      guard hasHardLinks else { return .noHardLinks }
      try require(file.last > terms.damaged, "a damaged segment is not linked")
      try change(at: place(of: file), to: .linkedSegment, bytes: file.packBytes)
      try moveFloor(past: file)
    case .roll:
      try require(files.last?.kind == .openSegment, "the open segment has entries")
      change(at: files.count - 1, to: .segment, bytes: files[files.count - 1].bytes)
    case .remove:
      guard let oldest = files.first(where: { !$0.isPack }), oldest.last <= fetched else {
        throw Breach(what: "a segment is removed whose records no pack has")
      }
      let place = try place(of: oldest)
      change(at: place, to: .sortedPack, bytes: live[place])
      packed = oldest.last
    case .cut:
      try require(fetched > packed, "only packs beyond the floor are cut")
      fetched = 0
    case .settle:
      try require(mayLackRecords, "only a doubt is settled")
      mayLackRecords = false
    }
    return .done
  }

  private mutating func replace(at place: Int, count: Int, _ size: DiskStep.Size) throws
    -> DiskStep.Outcome
  {
    let (old, new) =
      count == 1
      ? (files[place].packBytes, live[place])
      : (files[place].packBytes + files[place + 1].packBytes, live[place] + live[place + 1])
    let indexes = files[place].first...files[place + count - 1].last
    try require(
      new + Self.header <= (size == .noLarger ? unused : unused + reserve), "the copy fits")
    if size == .noLarger, new > old {
      futile.insert(indexes)
      return .tooLarge(new)
    }
    let mayGrow = size == .unlimited && indexes.upperBound <= terms.damaged
    try require(mayGrow || (size == .smaller ? new < old : new <= old), "the folder does not grow")
    if !files[place].isPack { try moveFloor(past: files[place]) }
    if count == 2 { _ = (files.remove(at: place + 1), live.remove(at: place + 1)) }
    (files[place], live[place]) = (LogFile(.sortedPack, indexes, bytes: new), new)
    files[place].live = .estimated(new)
    if !isBesieged { unused = unused + old - new }
    return .done
  }

  /// A new pack replaces the oldest segment, and the checkpoint after that becomes the oldest.
  private mutating func moveFloor(past segment: LogFile) throws {
    try require(!mayLackRecords, "no pack hides that records are missing")
    try require(fetched < segment.last, "no records are packed twice")
    (packed, checkpoints.oldest, hasStandIn) = (segment.last, checkpoints.current, false)
  }

  private mutating func change(at place: Int, to kind: LogFile.Kind, bytes: UInt64) {
    let old = files[place]
    files[place] = LogFile(kind, old.indexes, bytes: bytes)
    (files[place].live, files[place].sweptIndex) = (old.live, old.sweptIndex)
  }

  private func place(of file: LogFile, moves: Bool = true) throws -> Int {
    guard let place = files.firstIndex(where: { $0.first == file.first }) else {
      throw Breach(what: "no such file")
    }
    try require(file.last <= terms.applied, "the file is applied")
    let isOldest = file.kind == .segment && (place == 0 || files[place - 1].isPack)
    try require(!moves || file.isPack || isOldest, "segments go in order")
    return place
  }

  private func require(_ holds: Bool, _ what: String) throws {
    if !holds { throw Breach(what: "not true: \(what)") }
  }
}
