import ClusterProtocol
import CommitLog
import LogState
import Raft
import SimulatedDisk
import Synchronization
import Terms
import Testing

@testable import Indexing

/// Indexed logs with their applied state, on a simulated disk. The index files have a disk of their own, for its faults.
final class IndexedFolder {
  final class Notes: Sendable {
    let lines: Mutex<[String]> = Mutex([])
  }

  var random: SeededRandom
  var logs: LogTable = LogTable()
  var history: UInt64 = 0
  var disk: SimulatedDisk = SimulatedDisk()
  let recordDisk: SimulatedDisk = SimulatedDisk()
  let notes: Notes = Notes()
  private(set) var indexes: TermIndexes<SimulatedDisk>
  private(set) var worker: IndexWorker<SimulatedDisk>
  /// By log: the terms of each record.
  private(set) var written: [UInt64: [[RecordTerm]]] = [:]
  private let engine: LogEngine<SimulatedDisk>
  private let reader: LogReader<SimulatedDisk>
  private let limits: IndexLimits
  private var entry: UInt64 = 0

  init(seed: UInt64, logs count: UInt64 = 1, tableRows: Int = 50, allRows: Int = 1_000) throws {
    var (options, limits): (CommitLog.Options, IndexLimits) = (.init(), .init())
    (options.segmentBytes, options.indexBytes, options.reserveStep) = (
      256 << 10, 48 << 10, 64 << 10
    )
    (limits.tableRows, limits.allRows) = (tableRows, allRows)
    (random, self.limits) = (SeededRandom(seed: seed), limits)
    engine = try LogEngine("/data", disk: recordDisk, options: options)
    reader = LogReader(engine, reach: .disk)
    (indexes, worker) = try Self.start(on: disk, limits, secret: seed, notes)
    var settings: LogSettings = LogSettings()
    settings.index = 1
    for id in 1...count { logs.apply(logs.creation(of: "log\(id)", settings), in: 0, at: 0) }
  }

  private static func start(
    on disk: SimulatedDisk, _ limits: IndexLimits, secret: UInt64, _ notes: Notes
  ) throws -> (TermIndexes<SimulatedDisk>, IndexWorker<SimulatedDisk>) {
    if !disk.exists("/index") { try disk.makeFolder("/index") }
    let indexes: TermIndexes<SimulatedDisk> = TermIndexes(
      in: "/index", on: disk, limits: limits, secret: UniqueID(high: secret, low: 1),
      note: { line in notes.lines.withLock { $0.append(line) } }, wake: {})
    let worker: IndexWorker<SimulatedDisk> = IndexWorker(
      indexes, lastEntryAtStart: 0, margin: { _ in 0 }, onDamage: { Issue.record($0) })
    return (indexes, worker)
  }

  /// Each process has another secret.
  func restart(after fate: CrashFate? = nil) throws {
    if let fate { disk = disk.afterPowerCut(fate, &random) }
    (indexes, worker) = try Self.start(on: disk, limits, secret: random.next(), notes)
  }

  var files: [String] { disk.paths.filter { $0.hasPrefix("/index/") } }

  var state: AppliedState { AppliedState(logs, history: history, entry: entry) }

  /// The offset that one step finds, if any.
  func step(_ search: inout LatestSearch, reach: Reach) throws -> UInt64? {
    guard case .found(let match) = try search.step({ state }, indexes, reader, reach: reach) else {
      return nil
    }
    return match.found.offset
  }

  func latest(_ key: RecordTerm, of id: UInt64 = 1) throws -> UInt64? {
    var search = LatestSearch(key: key.bytes, in: id, isTopic: false)
    while true {
      switch try search.step({ state }, indexes, reader, reach: .disk) {
      case .unfinished: continue
      case .found(let match): return match.found.offset
      default: return nil
      }
    }
  }

  func log(_ id: UInt64) throws -> AppliedLog {
    AppliedLog(try #require(logs[id: id]), history: history, entry: entry)
  }

  /// Appends one entry.
  func append(_ records: [[RecordTerm]], to id: UInt64 = 1) throws {
    let (batch, tree): (FrameBatch, PartTree) = (FrameBatch(), try log(id).parts)
    entry += 1
    batch.begin(
      kind: .data, index: entry, term: 1, baseOffset: 0, logTime: entry, commitMark: entry - 1,
      maxTimestampSoFar: 0)
    batch.beginPart(after: tree, bytesBefore: 0, maxTimestampSoFar: 0)
    for terms in records {
      let headers: [Record.Header] = terms.filter { $0.kind != .key }.map {
        Record.Header(name: $0.kind == .tag ? "Distlog-Tag" : "distlog-id", value: $0.bytes)
      }
      var record: Record = Record(
        value: [UInt8](repeating: 7, count: random.below(40)),
        key: terms.first { $0.kind == .key }?.bytes ?? [])
      record.headers = headers
      record.withFields { batch.appendToPart($0) }
    }
    let part: PartHeader = batch.endPart()
    batch.end()
    try #require(engine.write([batch]).error == nil)
    logs.add(part, in: entry)
    written[id, default: []] += records
    indexes.noteChanges(of: [id])
  }

  func change(_ id: UInt64, _ edit: (inout LogChange) -> Void) {
    var change: LogChange = LogChange(of: id)
    edit(&change)
    logs.apply(change, in: entry, at: 0)
    indexes.noteChanges(of: [id])
  }

  @discardableResult
  func work(steps: Int = 100_000) -> IndexWorker<SimulatedDisk>.Outcome {
    worker.retry()
    var outcome: IndexWorker<SimulatedDisk>.Outcome = .worked
    for _ in 0..<steps where outcome == .worked {
      outcome = worker.step(reader) { state }
    }
    return outcome
  }

  /// Searches as a server does: first without the disk, and in batches.
  func find(
    _ terms: [RecordTerm], in offsets: Range<UInt64>? = nil, of id: UInt64 = 1,
    isBackward: Bool = false, batch: Int = .max, bytes: Int = .max
  ) throws -> [UInt64] {
    let log: AppliedLog = try log(id)
    var search: TermSearch = TermSearch(
      TermSet(terms), in: offsets ?? 0..<log.offsets.upperBound, isBackward: isBackward)
    (search.maxRecords, search.maxBytes) = (batch, bytes)
    var (found, reach): ([UInt64], Reach) = ([], .memory)
    var progress: TermSearch.Progress = .unfinished
    while progress != .finished {
      progress = try search.step(in: log, indexes, reader, reach: reach)
      reach = progress == .unfinished ? .disk : .memory
      guard progress != .unfinished else { continue }
      #expect(search.matches.count <= batch)
      found += search.takeMatches().map(\.offset)
    }
    return found
  }

  /// What `find` has to return, forward.
  func expected(_ terms: [RecordTerm], in offsets: Range<UInt64>? = nil, of id: UInt64 = 1) throws
    -> [UInt64]
  {
    let (log, records): (AppliedLog, [[RecordTerm]]) = (try log(id), written[id] ?? [])
    return (offsets ?? log.offsets).filter {
      !log.isGone($0) && (terms.isEmpty || records[Int($0)].contains(where: terms.contains))
    }
  }
}

func key(_ number: Int) -> RecordTerm { RecordTerm(.key, Array("t\(number)".utf8)) }
/// Has the same bytes as the key of this number.
func tag(_ number: Int) -> RecordTerm { RecordTerm(.tag, key(number).bytes) }
