import ClusterProtocol
import CommitLog
import Indexing
import LogState
import Protobuf
import Raft
import Replication
import SimulatedDisk
import Synchronization
import Terms

/// Indexes the keyed logs of one machine, and compares their histories with the model.
///
/// The records come from the machine's own log, with its packs, evictions, repairs and open transactions. The index files lie
/// on a second disk, which loses power with the process, rots, loses files and fills up.
final class SimulatedIndexes {
  struct Process {
    let incarnation: Int
    let indexes: TermIndexes<SimulatedDisk>
    let worker: IndexWorker<SimulatedDisk>
  }

  private final class Counter: Sendable { let value: Atomic<Int> = Atomic(0) }

  private static let folder: String = "/index"

  private var random: SeededRandom
  private var disk: SimulatedDisk = SimulatedDisk()
  private var process: Process?
  /// The last entry whose removals the files may know: an earlier process may have applied more than this one.
  private var lastKnown: UInt64 = 0
  private let rebuilds: Counter = Counter()

  init(seed: UInt64) { random = SeededRandom(seed: seed) }

  var isFull: Bool { disk.faults.capacity != nil }

  /// How many damaged or missing files were found since the last call.
  func takeRebuilds() -> Int { rebuilds.value.exchange(0, ordering: .relaxed) }

  /// Lets the worker take some steps.
  /// - Parameter reader: is not kept, since it would hold the data folder's lock after the process has ended.
  func advance(
    _ replica: Replica<SimulatedDisk>, incarnation: Int, _ table: LogTable,
    _ reader: LogReader<SimulatedDisk>
  ) throws -> Process {
    let process: Process = try running(replica, incarnation)
    disturb()
    let (history, entry): (UInt64, UInt64) = (
      replica.applied.histories.current, replica.applied.position.index
    )
    lastKnown = max(lastKnown, entry, replica.core.commit, replica.engine.liveLogs?.asOfIndex ?? 0)
    process.indexes.noteChanges(of: nil)
    process.worker.retry()
    for _ in 0..<random.below(8) {
      _ = process.worker.step(reader) { AppliedState(table, history: history, entry: entry) }
    }
    return process
  }

  /// The same for the keyed logs. Then checks one search.
  /// Returns whether a history was compared with the model.
  func step(_ replica: Replica<SimulatedDisk>, incarnation: Int, _ model: KeyedModel) throws -> Bool
  {
    let reader: LogReader<SimulatedDisk> = LogReader(replica.engine, reach: .bucket)
    let table: LogTable = replica.applied.logs
    let process: Process = try advance(replica, incarnation: incarnation, table, reader)
    let (history, entry): (UInt64, UInt64) = (
      replica.applied.histories.current, replica.applied.position.index
    )
    guard let log = KeyedClients.logs.compactMap({ table[$0] }).randomElement(using: &random),
      let sample = model[log][log.offsets].randomElement(using: &random)
    else { return false }
    let keys: [[UInt8]] = [sample.record.key, model[log].written[0].record.key]
      .prefix(1 + random.below(2)).filter { !$0.isEmpty }
    let first: UInt64 = random.oneIn(2) ? log.offsets.lowerBound : sample.record.offset
    var search: TermSearch = TermSearch(
      TermSet(keys.map { RecordTerm(.key, $0) }), in: first..<log.offsets.upperBound,
      isBackward: random.oneIn(2))
    search.maxRecords = 1 + random.below(20)
    search.demandsIndex = true
    let applied: AppliedLog = AppliedLog(log, history: history, entry: entry)
    guard let found = try run(search, in: applied, process, reader) else { return false }
    try check(found, keys, in: first..<log.offsets.upperBound, of: model[log], asOf: entry)
    return true
  }

  /// Lets the worker take some steps, and returns the means to look up keys. Nil while the server has not caught up with what
  /// its index files know: `get` waits for that.
  func lookups(on replica: Replica<SimulatedDisk>, incarnation: Int) throws -> SimulatedLookups? {
    let reader = LogReader(replica.engine, reach: .bucket)
    let state = AppliedState(
      replica.applied.logs, history: replica.applied.histories.current,
      entry: replica.applied.position.index)
    let process: Process = try advance(replica, incarnation: incarnation, state.logs, reader)
    guard state.entry >= lastKnown else { return nil }
    return SimulatedLookups(state: state, indexes: process.indexes, reader: reader)
  }

  /// The matches in the order of their offsets; nil if the disk has lost records to a newer state, which other checks judge.
  func run(
    _ search: TermSearch, in log: AppliedLog, _ process: Process, _ reader: LogReader<SimulatedDisk>
  ) throws
    -> [TermSearch.Match]?
  {
    var (search, found, reach): (TermSearch, [TermSearch.Match], Reach) = (search, [], .memory)
    for _ in 0..<100_000 {
      do throws(CommitLogError) {
        let progress: TermSearch.Progress = try search.step(
          in: log, process.indexes, reader, reach: reach)
        found += search.takeMatches()
        if progress == .finished { return search.isBackward ? found.reversed() : found }
        reach = progress == .unfinished ? .bucket : .memory
      } catch {
        if case .offsetTruncated = error { return nil }
        throw error
      }
    }
    throw Breach("history: a search does not end")
  }

  private func check(
    _ found: [TermSearch.Match], _ keys: [[UInt8]], in offsets: Range<UInt64>, of log: KeyedLog,
    asOf entry: UInt64
  ) throws {
    var rest: ArraySlice<TermSearch.Match> = found[...]
    for each in log[offsets] where keys.isEmpty || keys.contains(each.record.key) {
      let place: String = "offset \(each.record.offset) of \(log.name), as of entry \(entry)"
      guard let match = rest.first, match.offset == each.record.offset else {
        guard !each.isKept(asOf: lastKnown) else { throw Breach("history: missing: \(place)") }
        continue
      }
      rest = rest.dropFirst()
      guard each.isKept(asOf: entry) else { throw Breach("history: not removed: \(place)") }
      guard try Self.value(of: match) == each.record.value else {
        throw Breach("history: changed: \(place)")
      }
    }
    if let extra = rest.first {
      throw Breach("history: offset \(extra.offset) of \(log.name) does not belong there")
    }
  }

  static func value(of match: TermSearch.Match) throws -> [UInt8] {
    try match.record.withUnsafeBytes { bytes in
      var reader: WireReader = WireReader(bytes)
      while let tag = try reader.next() {
        if case .length(1) = tag { return try reader.byteArray() }
        try reader.skip(tag)
      }
      return []
    }
  }

  private func running(_ replica: Replica<SimulatedDisk>, _ incarnation: Int) throws -> Process {
    if let process, process.incarnation == incarnation { return process }
    disk = disk.afterPowerCut(CrashFate.allCases[random.below(CrashFate.allCases.count)], &random)
    if !disk.exists(Self.folder) { try disk.makeFolder(Self.folder) }
    var limits: IndexLimits = IndexLimits()
    (limits.tableRows, limits.allRows) = (4 + random.below(30), 100 + random.below(200))
    let indexes: TermIndexes<SimulatedDisk> = TermIndexes(
      in: Self.folder, on: disk, limits: limits, secret: UniqueID(high: random.next(), low: 0),
      note: { [rebuilds] in
        if $0.hasSuffix("rebuilt from the records") { rebuilds.value.add(1, ordering: .relaxed) }
      }, wake: {})
    let started: Process = Process(
      incarnation: incarnation, indexes: indexes,
      worker: IndexWorker(
        indexes, lastEntryAtStart: replica.engine.tail.nextIndex - 1, margin: { _ in 0 },
        onDamage: { _ in }))
    process = started
    return started
  }

  private func disturb() {
    let file: String? = disk.paths.randomElement(using: &random)
    switch random.below(120) {
    case 0: if let file { disk.rot(file, within: 0..<Int.max, &random) }
    case 1: if let file { try? disk.remove(file) }
    case 2: disk.faults.capacity = disk.used
    case 3..<8: disk.faults.capacity = nil
    case 8: try? disk.syncFolder(Self.folder)
    default: break
    }
  }
}
