import ClusterProtocol
import CommitLog
import Replication
import LogState
import Raft

/// The clients of a `HistorySimulation`. They keep all that they were ever given, and compare each answer with a model.
struct HistoryClients {
  /// What the cluster must contain.
  struct Contents {
    /// The records by the id of their log. No two records of a run are equal.
    var records: [UInt64: [Int]] = [:]
    /// Id of the named log; 0 before it is created.
    var namedLog: UInt64 = 0
    /// The next stamp of each producer that may write, by its number in `producers`.
    var stamps: [Int: ProducerStamp] = [:]
    /// The producer that has the name.
    var namedProducer = -1
    var revision: UInt64 = 0
  }

  /// A reader that has read `record`, which is before `offset`.
  private struct Reader {
    let log: UInt64
    let offset: UInt64
    let history: UInt64
    let record: Int
  }

  private static let name = "orders"

  var contents = Contents()
  var kafka: KafkaPositions = KafkaPositions()
  private let cluster: HistoryCluster
  private var random: SeededRandom
  private var producers: [ProducerStamp] = []
  private var readers: [Reader] = []
  private var revisions: Set<UInt64> = []
  private var logIDs: Set<UInt64> = []

  init(_ cluster: HistoryCluster, random: SeededRandom) {
    self.cluster = cluster
    self.random = random
  }

  /// Sends one append request, and some other requests.
  mutating func act(_ verdict: inout Simulation.Verdict) throws {
    if producers.isEmpty || random.oneIn(5) { try addProducer() }
    if random.oneIn(8) { try commitCursor() }
    if random.oneIn(40) { try createLog() }
    verdict.proposed += 1
    if try produce(verdict.proposed) { verdict.acknowledged += 1 }
    try resume(readers[random.below(readers.count)])
    verdict.reads += 1
    verdict.traceHash = (verdict.traceHash ^ contents.revision) &* 0x100_0000_01B3
  }

  private mutating func addProducer() throws {
    let name = random.oneIn(3) ? Self.name : ""
    guard
      case .producer(let id, let epoch) = try cluster.request(
        .initProducer(subject: "", name: name))
    else { throw Breach("a producer gets no id") }
    guard !producers.contains(where: { $0.id == id && $0.epoch == epoch }) else {
      throw Breach("two producers have got the id \(id) with epoch \(epoch)")
    }
    if !name.isEmpty {
      contents.stamps[contents.namedProducer] = nil
      contents.namedProducer = producers.count
    }
    producers.append(ProducerStamp(id: id, epoch: epoch, sequence: 0))
    contents.stamps[producers.count - 1] = producers.last
  }

  /// Returns whether the record was acknowledged.
  private mutating func produce(_ record: Int) throws -> Bool {
    let number = random.oneIn(2) ? producers.count - 1 : random.below(producers.count)
    let (stamp, log) = (producers[number], random.oneIn(2) ? contents.namedLog : 0)
    let outcome = try cluster.append(
      Array("\(record)".utf8), to: log == 0 ? nil : Self.name, as: stamp)
    let (mayWrite, end) = (
      contents.stamps[number] == stamp, UInt64(contents.records[log]?.count ?? 0)
    )
    switch outcome {
    case .refused(.producer) where !mayWrite: return false
    case .appended(end, isDuplicate: false) where mayWrite: break
    default:
      throw Breach(
        "\(stamp) must be \(mayWrite ? "appended at \(end)" : "refused"), but is \(outcome)")
    }
    producers[number].sequence += 1
    contents.stamps[number] = producers[number]
    contents.records[log, default: []].append(record)
    let history = try cluster.leader().applied.histories.id(before: end + 1, of: log)
    readers.append(Reader(log: log, offset: end + 1, history: history, record: record))
    kafka.add(record, before: end + 1, of: log, in: try cluster.leader().applied)
    return true
  }

  private mutating func commitCursor() throws {
    var change = CursorChange(name: Self.name, nextOffset: 0)
    change.expectedRevision = contents.revision
    guard case .cursor(let cursor) = try cluster.request(.changeCursor(change)) else {
      throw Breach("the cursor's revision \(contents.revision) is refused")
    }
    guard cursor.revision > contents.revision, revisions.insert(cursor.revision).inserted else {
      throw Breach("revision \(cursor.revision) is not new")
    }
    contents.revision = cursor.revision
  }

  private mutating func createLog() throws {
    _ = try cluster.request(.changeLog(LogRequest(Self.name, .delete)))
    let request = LogRequest(Self.name, .create(LogSettings(), ifNotExists: false))
    guard case .log(let log) = try cluster.request(.changeLog(request)),
      logIDs.insert(log.id).inserted
    else { throw Breach("a new log gets no new id") }
    contents.namedLog = log.id
  }

  /// Each server that has the reader's offset must let it go on exactly if its last record is still there.
  private func resume(_ reader: Reader) throws {
    guard reader.log == 0 || reader.log == contents.namedLog else { return }
    for state in cluster.nodes.map(\.applied) {
      let end =
        reader.log == 0 ? state.tail.nextOffset : state.logs[id: reader.log]?.offsets.upperBound
      let own = state.histories.id(before: reader.offset, of: reader.log)
      guard reader.offset <= end ?? 0, own != Histories.unknown else { continue }
      let isGone =
        contents.records[reader.log]?.dropFirst(Int(reader.offset) - 1).first != reader.record
      guard Histories.isAbandoned(reader.history, own: own, isReached: true) == isGone else {
        throw Breach(
          "a reader at offset \(reader.offset) \(isGone ? "goes on in other records" : "is refused")"
        )
      }
    }
  }
}
