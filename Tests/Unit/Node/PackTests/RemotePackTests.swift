import CommitLog
import Replication
import LogState
import Raft
import SimulatedDisk
import TestReplicas
import Testing

/// Every seventh request fails, or returns damaged bytes.
private final class FlakyStore: ObjectStore, @unchecked Sendable {
  var objects: [String: [UInt8]] = [:]
  var gets = 0

  func put(_ name: String, _ bytes: [UInt8]) { objects[name] = bytes }
  func list(_ prefix: String, after: String?) -> ObjectList {
    ObjectList(items: [], hasMore: false)
  }
  func delete(_ name: String) { objects[name] = nil }
  func get(_ name: String, range: Range<UInt64>?) throws(ObjectStoreError) -> [UInt8] {
    gets += 1
    guard gets % 14 != 0, let all = objects[name], let range else {
      throw ObjectStoreError(.unavailable, "down")
    }
    let bytes = all.dropFirst(Int(range.lowerBound)).prefix(range.count)
    return gets % 7 == 0 ? bytes.map { ~$0 } : Array(bytes)
  }
}

@Test(arguments: 1...6 as ClosedRange<UInt64>)
func
  `readers get each record once while manifests change, packs come and go, and store and power fail`(
    seed: UInt64
  ) throws
{
  var random = SeededRandom(seed: seed)
  let (group, store) = (try Group.withLogs(1).0, FlakyStore())
  for round in 0..<30 {
    group.append(to: round % 5 == 0 ? [nil, "kept", "gone"] : [nil, "kept"], bytes: 90)
  }
  let (source, logs) = (group[1].engine, group[1].applied.logs)
  let (last, id) = (source.tail.nextIndex - 1, source.identity.logInstanceID)
  func fill(_ writer: PackWriter<SimulatedDisk>, through last: UInt64) throws {
    try writer.add(through: last) { (next) throws(CommitLogError) in
      try PieceReader(source, reach: .bucket).read(next) { _ in true }
    }
  }
  func upload() throws -> Manifest {
    var name = ObjectName(.manifest, owner: 1, term: UInt64(store.objects.count), counter: 0)
    var new = Manifest(name: name, time: 1, cluster: id, log: id, history: 0, packs: [])
    while new.lastIndex < last {
      let writer = PackWriter(inMemory: source, from: new.lastIndex + 1)
      try fill(
        writer, through: min(last, new.lastIndex + UInt64.random(in: 1...16, using: &random)))
      (name.kind, name.counter) = (.pack, new.lastIndex)
      let (object, bytes) = try writer.finish(as: name)
      store.put(name.description, bytes)
      new.packs.append(object)
    }
    return try Manifest(decoding: new.encoded, named: new.name)
  }
  func retry(until isDone: () throws -> Bool) throws {
    for _ in 0..<200 {
      do { if try isDone() { return } } catch CommitLogError.remote(_, false, _) {}
    }
    Issue.record("no progress")
  }
  var options = CommitLog.Options()
  (options.store, options.segmentBytes, options.indexBytes, options.reserveStep) = (
    store, 4096, 1200, 4096
  )
  options.newIdentity = { source.identity }
  var engine = try LogEngine("/copy", disk: SimulatedDisk(), options: options)
  try engine.restart(LogRestart(behind: source.tail))
  // Faults go with the packs.
  try engine.restore(upload(), servingFrom: 0)
  store.objects = store.objects.mapValues { _ in [] }
  _ = try? engine.lastIndex(before: 0, reach: .bucket)
  #expect(!engine.objectFaults.isEmpty)
  try engine.restart(LogRestart(behind: source.tail))
  #expect(engine.objectFaults.isEmpty)
  // A pack that arrives after the check is not evicted.
  let unchecked = try engine.checkEviction(through: last, by: upload())
  let fetched = try PackWriter(engine, from: 1, name: "fetched")
  try fill(fetched, through: last)
  try fetched.finish()
  #expect(try engine.install(fetched))
  #expect(try !engine.evict(unchecked, by: last))
  try engine.restart(LogRestart(behind: source.tail))
  try engine.restore(upload(), servingFrom: 0)
  let trees: [PartTree] = [.default] + ["kept", "gone"].compactMap { logs[$0]?.parts }
  var cursors = trees.map { _ in LogCursor(nextOffset: 0) }
  while engine.evictedThrough > 0 {
    for (number, count) in [30, 30, 6].enumerated() {
      let start = Int(cursors[number].nextOffset)
      var values: [Int] = []
      try retry {
        let outcome = try LogReader(engine, reach: .bucket).read(
          &cursors[number], of: trees[number], limit: .max, maxRecords: 1, maxBytes: .max
        ) { values.append(Int($0.decoded[0].value[0])) }
        if outcome == .atEnd { cursors[number] = LogCursor(nextOffset: 0) }
        return values.count == 37
      }
      #expect(values == (start..<start + 37).map { $0 % count })
    }
    var (scan, offsets) = (
      EntryScan(from: 1, through: last, asOf: .max, isPartial: true), [UInt64]()
    )
    try retry {
      try LogReader(engine, reach: .bucket).scan(&scan, where: { $0 == 0 }) {
        offsets += $0.offsets
        return true
      }
      return scan.next > last
    }
    #expect(offsets == Array(0..<30) && engine.packFaults.isEmpty)
    #expect(engine.defaultBytes == engine.defaultBytes(before: .max))
    let (end, manifest) = (engine.evictedThrough, try upload())
    let writer = try PackWriter(
      engine, from: end - UInt64.random(in: 0..<min(end, 9), using: &random), name: "back")
    try fill(writer, through: end)
    try writer.finish()
    engine.disk.faults.powerOffAfter = engine.disk.calls + Int.random(in: 0..<30, using: &random)
    if let isDone = try? engine.install(writer) {
      try #require(isDone && engine.evictedThrough == writer.firstIndex - 1)
      _ = try? engine.adopt(manifest, by: last)
      if Bool.random(using: &random),
        let again = try? engine.checkEviction(through: end, by: manifest)
      {
        #expect((try? engine.evict(again, by: last)) != false)
      }
    }
    engine = try LogEngine(
      "/copy", disk: engine.disk.afterPowerCut(.coin, &random), options: options)
  }
  #expect(store.gets > 100 && engine.packFaults.isEmpty)
}
