import ClusterProtocol
package import CommitLog
import DiskPlanner
import LogState
import Mutants
import Raft
import Synchronization

/// Knows which of a server's files are clean of dead records, for the sweeps of `Erasures` (rule 64).
///
/// A file is clean *as of* an entry if it has no byte of a record that was dead by then. Each file is clean as of the entry before
/// its first. Beyond that, only a look at a pack's headers counts, not how the pack was made: it may have come from another
/// server, or from a copy that has kept a whole batch. A segment never becomes clean, and has to be replaced by a pack.
/// The server is as clean as its least clean file, and not at all while the folder has other files that may hold records.
///
/// Nothing of this is stored. After a restart, an open sweep looks at the packs again.
package final class Sweeper<D: Disk>: @unchecked Sendable {
  // Safe: only the thread that packs uses the variables.

  /// The last sweep of which the files are clean, and what keeps them from the next one.
  package typealias Progress = (index: UInt64, detail: String)

  /// After so many nanoseconds, a copy that has lacked space is measured again. More records may have died.
  private static var lifetimeOfSize: UInt64 { 60_000_000_000 }

  private let engine: LogEngine<D>
  /// `done` is the last sweep that this server no longer has to do once the cluster has finished it.
  private let shared: Mutex<(progress: Progress, done: UInt64)>
  private var history: UInt64
  /// By the id of a pack: the entry as of which it is clean.
  private var checked: [UInt64: UInt64] = [:]
  /// The packs that still had dead records after they were rewritten.
  private var failed: Set<UInt64> = []
  /// By the entries of a file: the size of a copy that has lacked space.
  private var sizes: [ClosedRange<UInt64>: (bytes: UInt64, at: Instant)] = [:]

  init(_ engine: LogEngine<D>, applied: ReplicatedState) {
    (self.engine, history) = (engine, applied.histories.current)
    let erasures: Erasures = applied.erasures
    shared = Mutex(((0, ""), erasures.sweeps.isEmpty ? erasures.lastSweep : 0))
  }

  /// As of the last packing run. Any thread.
  package var progress: Progress { shared.withLock { $0.progress } }

  /// The sweep that this server has to do; 0 if there is none. It also does one that was finished while it was no member.
  /// Any thread.
  func target(in erasures: Erasures) -> UInt64 {
    guard erasures.lastSweep > 0, erasures.sweeps.isEmpty else { return erasures.lastSweep }
    return shared.withLock { $0.done } == erasures.lastSweep ? 0 : erasures.lastSweep
  }

  /// Tells the planner how clean these files are.
  /// - Parameter packs: those of the first files.
  func describe(_ files: inout [LogFile], _ packs: [PackSummary], _ run: PackingRun) {
    if history != run.history { (history, checked) = (run.history, [:]) }
    sizes = sizes.filter { run.began.since($0.value.at) < Self.lifetimeOfSize }
    for (place, file) in files.enumerated() {
      let pack: PackSummary? = place < packs.count ? packs[place] : nil
      guard pack.map({ !failed.contains($0.id) }) ?? true else { continue }
      files[place].sweptIndex = pack.map(sweptIndex) ?? file.first - 1
      files[place].sweptBytes = sizes[file.indexes]?.bytes ?? 0
    }
  }

  /// Looks for dead records in the pack with the entry `index`. Returns whether it is clean.
  /// - Parameter isRewritten: whether another copy would not help.
  @discardableResult
  func check(packWith index: UInt64, _ liveness: Liveness, isRewritten: Bool = false)
    throws(CommitLogError) -> Bool
  {
    guard let pack = engine.localPacks.first(where: { $0.indexes.contains(index) }), pack.isSorted
    else { return false }
    let reader: PieceReader<D> = PieceReader(
      engine, reach: .disk, prefersPacks: true, sharesCache: false)
    if !Mutant.sweepTrustsPacks.isOn, !liveness.isAllLive(pack, maxLogs: .max),
      try reader.hasDeadRecords(in: pack.indexes, by: liveness.all)
    {
      if isRewritten { failed.insert(pack.id) }
      return false
    }
    checked[pack.id] = liveness.index
    return true
  }

  func note(_ file: LogFile, needs bytes: UInt64, at now: Instant) {
    sizes[file.indexes] = (bytes, now)
  }

  /// Computes `progress` from the files that this server has at the end of a run.
  func review(_ run: PackingRun, _ room: DiskRoom, after failure: CommitLogError?) {
    let packs: [PackSummary] = engine.localPacks
    let ids: Set<UInt64> = Set(packs.map(\.id))
    (checked, failed) = (checked.filter { ids.contains($0.key) }, failed.intersection(ids))
    var files: [LogFile] = engine.files(with: packs)
    describe(&files, packs, run)
    let floor: UInt64 = Mutant.sweepIgnoresSegments.isOn ? .max : engine.firstIndex
    let clean: UInt64 = packs.reduce(floor - 1) { min($0, sweptIndex(of: $1)) }
    var new: Progress = (run.sweeps.last { $0 <= clean } ?? 0, "")
    if clean < run.terms.sweep {
      new.detail = obstacle(files, packs, run.terms, room, failure)
    }
    if new.index > 0, let stray = strayFile(syncs: new.index != progress.index) { new = (0, stray) }
    shared.withLock { [new] shared in
      shared.progress = new
      if clean >= run.terms.sweep { shared.done = run.terms.sweep }
    }
  }

  private func sweptIndex(of pack: PackSummary) -> UInt64 {
    max(pack.indexes.lowerBound - 1, checked[pack.id] ?? 0)
  }

  private func obstacle(
    _ files: [LogFile], _ packs: [PackSummary], _ terms: DiskTerms, _ room: DiskRoom,
    _ failure: CommitLogError?
  ) -> String {
    let left: [LogFile] = files.filter { $0.sweptIndex < terms.sweep }
    if let pack = packs.first(where: { failed.contains($0.id) }) {
      return
        "the pack of the entries \(pack.indexes) has a batch that cannot be decoded: truncate its log"
    }
    let text: String = "\(left.count) \(left.count == 1 ? "file is" : "files are") left"
    if let bytes = left.map(room.lackingBytes(toSweep:)).filter({ $0 > 0 }).min() {
      return "\(text), and the sweep lacks disk space: free \((bytes >> 20) + 1) MiB"
    }
    if let failure { return "\(text), and the sweep has failed: \(failure)" }
    if packs.contains(where: { !$0.isSound }) { return "\(text), and a pack waits for its repair" }
    if let first = left.first, first.kind == .segment, first.last >= terms.needed {
      return "\(text), and a follower has yet to get its entries"
    }
    let isFull: Bool = left.last?.kind == .openSegment && !room.fits(.optionalCheckpoint(1 << 20))
    return isFull ? "\(text), and the sweep lacks disk space for a new segment" : text
  }

  /// What to say of a file beside the log that may hold records; nil if there is none.
  /// - Parameter syncs: whether to make sure that a power cut brings no removed file back.
  private func strayFile(syncs: Bool) -> String? {
    do throws(CommitLogError) {
      let (own, saved): ([String], [String]) = try engine.strayFiles()
      if let folder = saved.first {
        return
          "a repair has saved files, which may be an only copy: when they are not needed, run `rm -r \(folder)` there"
      }
      if let name = own.first { return "the file \(name) has yet to be removed" }
      if syncs { try engine.disk.syncFolder(engine.folder) }
      return nil
    } catch {
      return "the data folder cannot be read: \(error)"
    }
  }
}
