import CommitLog
import Maintenance
import Replication
import LogState
import Raft
import SimulatedDisk
import TestReplicas
import Testing

private final class RefusingStore: ObjectStore, @unchecked Sendable {
  var objects: [String: [UInt8]] = [:]
  var refuses: Bool = true
  var gets: Int = 0

  func put(_ name: String, _ bytes: [UInt8]) { objects[name] = bytes }
  func list(_ prefix: String, after: String?) -> ObjectList {
    ObjectList(items: [], hasMore: false)
  }
  func delete(_ name: String) { objects[name] = nil }
  func get(_ name: String, range: Range<UInt64>?) throws(ObjectStoreError) -> [UInt8] {
    gets += 1
    guard !refuses, let all = objects[name], let range else {
      throw ObjectStoreError(.denied, "refused")
    }
    return Array(all.dropFirst(Int(range.lowerBound)).prefix(range.count))
  }
}

/// Tries searches on copies of a log whose entries are all evicted.
private struct EvictedLog {
  typealias Search = (LogReader<SimulatedDisk>) throws -> UInt64?

  let source: LogEngine<SimulatedDisk>
  let named: NamedLog
  /// The entry with the default log's record 10.
  let entry: UInt64

  init() throws {
    let group = try Group.withLogs(1).0
    for _ in 0..<30 { group.append(to: [nil, "kept"], bytes: 90) }
    source = group[1].engine
    named = try #require(group[1].applied.logs["kept"])
    entry = try source.lastIndex(before: 10, reach: .disk) + 1
  }

  /// - Parameter inOutage: the cautious answer of a search that goes on when the store refuses; nil if it throws.
  func check(inOutage: UInt64? = nil, at line: SourceLocation = #_sourceLocation, _ search: Search)
    throws
  {
    let store = RefusingStore()
    let engine: LogEngine<SimulatedDisk> = try copy(in: store)
    #expect(throws: CommitLogError.needsStore, sourceLocation: line) {
      try search(LogReader(engine, reach: .disk))
    }
    #expect(store.gets == 0, sourceLocation: line)
    let reader = LogReader(engine, reach: .bucket)
    do {
      let answer: UInt64? = try search(reader)
      #expect(inOutage != nil && answer == inOutage, sourceLocation: line)
    } catch let error as CommitLogError {
      #expect(inOutage == nil && error.isRemote && error != .needsStore, sourceLocation: line)
    }
    store.refuses = false
    let (found, right) = (try search(reader), try search(LogReader(source, reach: .disk)))
    #expect(found != nil && found == right, sourceLocation: line)
  }

  func copy(in store: RefusingStore) throws -> LogEngine<SimulatedDisk> {
    let writer = PackWriter(inMemory: source, from: 1)
    try writer.add(through: source.tail.nextIndex - 1) { (next) throws(CommitLogError) in
      try PieceReader(source, reach: .disk).read(next) { _ in true }
    }
    let (object, bytes) = try writer.finish(as: ObjectName(.pack, owner: 1, term: 1, counter: 0))
    store.put(object.name.description, bytes)
    var options = CommitLog.Options()
    (options.store, options.segmentBytes, options.indexBytes, options.reserveStep) = (
      store, 4096, 1200, 4096
    )
    options.newIdentity = { [source] in source.identity }
    let engine = try LogEngine("/copy", disk: SimulatedDisk(), options: options)
    try engine.restart(LogRestart(behind: source.tail))
    let (name, id) = (
      ObjectName(.manifest, owner: 1, term: 1, counter: 1), source.identity.logInstanceID
    )
    try engine.restore(
      Manifest(name: name, time: 1, cluster: id, log: id, history: 0, packs: [object]),
      servingFrom: 0)
    return engine
  }
}

@Suite struct ReachTests {
  @Test(arguments: [false, true])
  func `a search in one log is unknown until the store answers`(isNamed: Bool) throws {
    let log = try EvictedLog()
    let (tree, entry): (PartTree, UInt64) = (isNamed ? log.named.parts : .default, log.entry)
    let own: UInt64 = try #require(
      try LogReader(log.source, reach: .disk).place(before: 13, of: tree)
    ).entry
    try log.check { try $0.records(of: tree, from: 10, limit: 30, maxRecords: 1).first?.offset }
    try log.check { try $0.offset(at: 0, of: tree, in: 10..<30)?.offset }
    try log.check { try $0.first(of: tree, in: 0..<30, fromEntry: entry)?.offset }
    try log.check { try $0.firstOffset(of: tree, in: 0..<30, fromEntry: entry) }
    try log.check { try $0.place(before: 13, of: tree)?.entry }
    try log.check { try $0.offset(before: (entry, 0), of: tree, in: 0..<30) }
    try log.check { try $0.recordCount(in: own, before: 13, of: tree.log).map { UInt64($0) } }
    try log.check(inOutage: 0) { try $0.deletedEnd(before: 13, of: isNamed ? log.named : nil) }
  }

  @Test func `a search among parts is unknown until the store answers`() throws {
    let log = try EvictedLog()
    let (tree, entry): (PartTree, UInt64) = (log.named.parts, log.entry)
    try log.check { try $0.first(of: tree, from: 10) { _, _ in true }?.index }
    try log.check { try $0.latest(of: tree, from: 0, unit: 1)?.offset }
    try log.check(inOutage: 0) { try $0.offset(before: (entry, 0), of: tree, in: 30..<30) }
    try log.check(inOutage: 1) {
      var logs: [SearchedLog] = [SearchedLog(tree, from: 0)]
      return try $0.firstEntry(among: &logs, from: 1)
    }
  }

  @Test func `a search among entries is unknown until the store answers`() throws {
    let log = try EvictedLog()
    try log.check { try $0.lastEntry(beforeDefaultStart: 10) }
    try log.check { try $0.lastDeletedEntry(beforeDefaultStart: 10) }
    try log.check { try $0.engine.lastLogTime(below: 10, reach: $0.reach) }
    // Packs lack the entries without records.
    try log.check { try $0.engine.index(atLogTime: 0, reach: $0.reach).map { max($0, log.entry) } }
  }

  @Test func `retention and gaps do not take an unknown answer for none`() throws {
    let (log, store) = (try EvictedLog(), RefusingStore())
    let engine: LogEngine<SimulatedDisk> = try log.copy(in: store)
    #expect(throws: CommitLogError.needsStore) {
      try engine.retentionTarget(Retention(age: 1), now: 2, reach: .disk)
    }
    for reach in [Reach.disk, .bucket] {
      #expect(store.gets == 0)
      let errors: [CommitLogError?] = [
        #expect(throws: CommitLogError.self) {
          try engine.endOfExpired(
            Retention(age: 1), now: 2, keeping: nil, reach: reach)
        },
        #expect(throws: CommitLogError.self) {
          try LogReader(engine, reach: reach).offsets(
            of: log.named.parts, from: 0, inGap: 1...log.entry)
        },
      ]
      #expect(errors.allSatisfy { $0?.isRemote == true && ($0 == .needsStore) == (reach == .disk) })
    }
  }
}
