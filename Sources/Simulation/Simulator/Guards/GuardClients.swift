import ClusterProtocol
import CommitLog
import Indexing
import LogState
import Raft
import Replication
import SimulatedDisk
import Terms

/// Writers with guards and ids, who race for the keys and tags of one indexed log, and readers of histories. Any server
/// receives their requests, and searches its own index.
final class GuardClients {
  /// A server as of its last applied entry.
  private struct Server {
    let state: ReplicatedState
    let log: NamedLog
    let indexes: SimulatedIndexes
    let process: SimulatedIndexes.Process
    let reader: LogReader<SimulatedDisk>
  }

  static let log: String = "guarded"
  /// Time between two steps, in nanoseconds.
  static let interval: UInt64 = 15_000_000

  let archive: EntryArchive = EntryArchive()
  var writers: GuardWriters
  var model: GuardModel = GuardModel()
  /// Those whose answer is not checked yet.
  var attempts: [GuardedWrite.Attempt] = []
  /// As in `Simulation.Verdict`.
  var counts: [String: Int] = [:]
  /// For each write, the number of its attempts that were not refused.
  private var unrefused: [Int: Int] = [:]
  /// By server.
  private var filtered: [Int: FilteredReaders] = [:]
  private let draws: Draws

  init(_ draws: Draws) { (writers, self.draws) = (GuardWriters(draws), draws) }

  /// Checks the new entries and answers. Returns the attempts whose server searches again.
  func check(_ oracle: Oracle, in history: UInt64) throws -> [GuardedWrite.Attempt] {
    try model.follow(oracle, in: history, archive, writers.writes)
    let answered: [GuardedWrite.Attempt] = attempts.filter { $0.answer != nil }
    attempts = attempts.filter { $0.answer == nil }.suffix(1_000)
    return try answered.filter { attempt in
      try model.checkAnswer(of: attempt)
      count("guarded writes judged")
      switch attempt.answer {
      case .success?: count("passed")
      case .failure(.diskFull)?, .failure(.majorityLacksSpace)?: count("diskFull")
      case .failure(.guarded(let why))?:
        count("\(why.kind)")
        let number: Int = attempt.write.number
        unrefused[number, default: 0] -= 1
        guard model.entries[number]?.count ?? 0 <= unrefused[number, default: 0] else {
          throw Breach("a refused write is stored: \(attempt.write)")
        }
        return why.kind == .searchAgain && !writers.random.oneIn(4)
      default: break
      }
      return false
    }
  }

  /// Has a server receive a write, and perhaps read a history. Nil if the write has to wait.
  /// - Parameter earlier: the attempt that the server makes again; nil for a new write.
  func receive(
    _ earlier: GuardedWrite.Attempt?, on node: Int, _ replica: Replica<SimulatedDisk>,
    _ indexes: SimulatedIndexes, incarnation: Int
  ) throws -> AppendBatch? {
    let state: ReplicatedState = replica.applied
    guard let log = state.logs[Self.log], state.position.index <= model.index else { return nil }
    let reader: LogReader<SimulatedDisk> = LogReader(replica.engine, reach: .bucket)
    let server: Server = Server(
      state: state, log: log, indexes: indexes,
      process: try indexes.advance(replica, incarnation: incarnation, state.logs, reader),
      reader: reader)
    defer { for _ in 0..<indexes.takeRebuilds() { count("indexRebuilt") } }
    if indexes.isFull { count("indexDiskFull") }
    if writers.random.oneIn(4) { try readHistory(on: server) }
    if draws.has(.filteredReaders) { try readFiltered(on: server, node) }

    let write: GuardedWrite = earlier?.write ?? writers.nextWrite(to: log, in: state, model)
    let (batch, attempt): (AppendBatch, GuardedWrite.Attempt) = (
      AppendBatch(), .init(write, on: node)
    )
    (attempt.committed, attempt.applied) = (model.index, state.position.index)
    let check: WriteCheck? = write.newCheck()
    if let earlier { check?.verdict = earlier.verdict }
    var condition: AppendBatch.Condition = .init(producer: write.stamp)
    condition.check = check.map(Unmanaged.passUnretained)
    batch.add(write.records, log: Self.log, condition: condition, for: attempt)
    if let check {
      guard try search(for: batch, on: server) else { return nil }
      attempt.verdict = check.verdict
      try model.checkVerdict(of: attempt)
    }
    unrefused[write.number, default: 0] += 1
    attempts.append(attempt)
    return batch
  }

  func count(_ what: String) { counts[what, default: 0] += 1 }

  /// Returns false if there is no verdict yet.
  private func search(for batch: AppendBatch, on server: Server) throws -> Bool {
    let state: ReplicatedState = server.state
    var search: VerdictSearch = VerdictSearch(
      batch, in: state.logs, history: state.histories.current, entry: state.position.index)
    for step in 0..<100_000 {
      switch try search.step(
        server.process.indexes, server.reader, reach: step == 0 ? .memory : .bucket)
      {
      case .unfinished: continue
      case .open:
        count("openTransaction")
        return false
      case .finished:
        search.attach(to: batch)
        return true
      }
    }
    throw Breach("a search does not end")
  }

  private func readFiltered(on server: Server, _ node: Int) throws {
    let (entry, incarnation): (UInt64, Int) = (
      server.state.position.index, server.process.incarnation
    )
    let log: AppliedLog = AppliedLog(
      server.log, history: server.state.histories.current, entry: entry)
    if filtered[node]?.log != log.id || filtered[node]?.incarnation != incarnation {
      filtered[node] = FilteredReaders(of: log, incarnation: incarnation, seed: draws.seed ^ entry)
    }
    // After an error of the disk, the step may have been seen in part.
    guard let readers = filtered.removeValue(forKey: node) else { return }
    counts["filtered records", default: 0] += try readers.step(in: log, asOf: entry, model) {
      _ = try $0.step(in: log, server.process.indexes, server.reader, reach: .bucket)
    }
    filtered[node] = readers
  }

  private func readHistory(on server: Server) throws {
    let terms: [RecordTerm] = (0...writers.random.below(3 as Int)).map { _ in
      writers.term(writers.random.oneIn(2) ? .key : .tag)
    }
    let (end, entry): (UInt64, UInt64) = (
      server.log.offsets.upperBound, server.state.position.index
    )
    let offsets: Range<UInt64> = (writers.random.oneIn(2) ? 0 : writers.random.below(end + 1))..<end
    var search: TermSearch = TermSearch(
      TermSet(terms), in: offsets, isBackward: writers.random.oneIn(2))
    search.maxRecords = 1 + writers.random.below(50)
    let log: AppliedLog = AppliedLog(
      server.log, history: server.state.histories.current, entry: entry)
    guard let found = try server.indexes.run(search, in: log, server.process, server.reader)
    else { return }
    try model.check(found, of: terms, in: offsets, of: server.log.id, asOf: entry)
    count("histories")
  }
}
