package import ClusterProtocol
package import CommitLog

/// An erasure removes records from every read at once, and their bytes from every file by a deadline (rule 64).
///
/// 1. The leader searches the logs, and appends entries that add the records to the deletion vectors. The erasure is then *open*.
/// 2. When the first open erasure is due, an entry begins a *sweep* for all that are ready. It also removes their tombstones.
/// 3. Each server rewrites its files that have records which were dead by that entry, whatever has deleted them (`Sweeper`).
///    The leader does the same for the bucket, and notes the first restore point without them (`ObjectSweep`).
/// 4. The leader asks all members whether their files are clean, and looks whether the earlier restore points have expired
///    (`SweepSurvey`). Then an entry finishes the sweep, and its erasures leave `open`.
///
/// While a sweep is open, a server drops each dead record from all that it packs, uploads or receives. So what is clean stays
/// clean. When the sweep is finished, no member has such a record left to pass on.
extension Erasures {
  /// Times are in nanoseconds.
  private static let day: UInt64 = 86_400_000_000_000
  /// Beyond this, a new erasure joins the last one.
  private static let maxOpen: Int = 10_000
  private static let maxFinished: Int = 1_000
  /// How long readers get for the tombstones of an urgent erasure.
  private static let leastTombstoneTime: UInt64 = 10_000_000_000

  /// Whether an erasure needs its sweep to begin.
  package func isDue(at time: UInt64) -> Bool { open.contains { $0.sweep == 0 && $0.due <= time } }

  /// The last sweep, if the bucket has no restore point for it yet; otherwise 0.
  package var awaitedUpload: UInt64 { sweeps.last?.manifest.isEmpty == true ? lastSweep : 0 }

  /// The state of an erasure after an entry with more of its records.
  /// - Parameters:
  ///   - step: has the id, log and subject of the erasure, and the records, tombstones and time of the entry.
  ///   - bucketKeep: how long replaced restore points stay.
  package func adding(_ step: ErasureState, isUrgent: Bool, bucketKeep: UInt64) -> ErasureState {
    var new: ErasureState = step
    let old: ErasureState? =
      open.last { $0.id == step.id } ?? (open.count >= Self.maxOpen ? open.last : nil)
    new.tombstones += old?.tombstones ?? []
    new.tombstoneEnds += old?.tombstoneEnds ?? []
    let soonest: UInt64 = new.tombstones.isEmpty ? 0 : Self.leastTombstoneTime
    new.due = step.time + (isUrgent ? soonest : 7 * Self.day)
    new.deadline = new.due + min(max(bucketKeep, Self.day), 1 << 62) + Self.day
    guard let old else { return new }
    (new.id, new.records) = (old.id, old.records + step.records)
    new.isIncomplete = old.isIncomplete || step.isIncomplete
    new.deadline = min(old.deadline, new.deadline)
    if !isUrgent { new.due = old.due }
    if old.log != step.log { new.log = "*" }
    return new
  }

  /// The tombstones that the open erasures have written to a log.
  package func tombstones(in log: UInt64) -> DeletionVector {
    let runs: [DeletionVector.Run] = open.flatMap(\.tombstoneRuns).filter { $0.log == log }.map(
      \.run)
    return DeletionVector(runs.sorted { $0.offsets.lowerBound < $1.offsets.lowerBound })
  }

  /// False for an id that is yet to be given out, or whose erasure a restore or a recovery has undone.
  package func hasHad(_ id: UInt64, _ histories: Histories) -> Bool {
    lastIDs.first { $0 >= id }.map { histories.areOfOneHistory(id...$0) } ?? false
  }

  /// - Parameter index: of the entry with the change.
  package mutating func apply(_ change: ErasureChange, in index: UInt64, _ histories: Histories) {
    if let erasure = change.erasure {
      if erasure.id > lastIDs.last ?? 0 {
        lastIDs = lastIDs.filter { !histories.areOfOneHistory($0...erasure.id) } + [erasure.id]
      }
      let place: Int = (open.lastIndex { $0.id < erasure.id } ?? -1) + 1
      let replaces: Bool = place < open.count && open[place].id == erasure.id
      open.replaceSubrange(place..<place + (replaces ? 1 : 0), with: [erasure])
    }
    if change.sweepTime > 0 {
      for place in open.indices where Self.isReady(open[place], at: change.sweepTime) {
        open[place].sweep = index
        open[place].forgetTombstones()
      }
      sweeps.append(SweepState(index: index))
      lastSweep = index
    }
    if let uploaded = change.uploaded {
      for place in sweeps.indices where sweeps[place].index <= uploaded.index {
        if sweeps[place].manifest.isEmpty { sweeps[place].manifest = uploaded.manifest }
      }
    }
    guard change.finished > 0 else { return }
    sweeps.removeAll { $0.index <= change.finished }
    for var erasure in open
    where change.finishTime > 0 && (1...change.finished).contains(erasure.sweep) {
      erasure.finished = change.finishTime
      erasure.leavesVersions = change.leavesVersions
      finished.append(erasure)
    }
    finished = finished.suffix(Self.maxFinished)
    open.removeAll { (1...change.finished).contains($0.sweep) }
  }

  /// The changes that remove the tombstones of these erasures, and the last tombstone of each log as readers miss it.
  package static func removals(ofTombstones erasures: [ErasureState])
    -> (changes: [LogChange], missed: [MissedChange])
  {
    var runs: [UInt64: [DeletionVector.Run]] = [:]
    var missed: [UInt64: MissedChange] = [:]
    for erasure in erasures {
      for (place, (log, run)) in erasure.tombstoneRuns.enumerated() {
        runs[log, default: []].append(run)
        guard run.offsets.upperBound > missed[log]?.end ?? 0 else { continue }
        let position: UInt64 = erasure.tombstoneEnds.dropFirst(place).first ?? 0
        missed[log] = MissedChange(of: log, end: run.offsets.upperBound, position: position)
        // The entry after the tombstones has removed the values.
        if position > 0 { missed[log]?.since = GroupPosition.index(position) + 1 }
      }
    }
    let changes: [LogChange] = runs.sorted { $0.key < $1.key }.map { (id, own) -> LogChange in
      var change: LogChange = LogChange(of: id)
      change.removed =
        DeletionVector(own.sorted { $0.offsets.lowerBound < $1.offsets.lowerBound }).encoded
      return change
    }
    return (changes, changes.compactMap { missed[$0.log] })
  }

  /// A clean restore point vouches for the later ones only while this cluster goes on from it. After a restore, a take-over
  /// or the loss of a manifest, they may list older objects, or be in a prefix whose names cannot be compared.
  mutating func forgetRestorePoints() {
    for place in sweeps.indices { sweeps[place].manifest = "" }
  }

  /// Whether a sweep that begins at this time serves the erasure. Another one's haste must not take its tombstones away
  /// before caches have had a day to read them.
  package static func isReady(_ erasure: ErasureState, at time: UInt64) -> Bool {
    erasure.sweep == 0
      && (erasure.tombstones.isEmpty || min(erasure.due, erasure.time + day) <= time)
  }
}

extension ErasureState {
  fileprivate var tombstoneRuns: [(log: UInt64, run: DeletionVector.Run)] {
    stride(from: 0, to: tombstones.count - 3, by: 4).map { place in
      let first: UInt64 = tombstones[place + 1]
      let offsets: Range<UInt64> = first..<first + tombstones[place + 2]
      return (tombstones[place], DeletionVector.Run(offsets, bytes: tombstones[place + 3]))
    }
  }

  mutating func forgetTombstones() {
    tombstones = []
    tombstoneEnds = []
  }
}
