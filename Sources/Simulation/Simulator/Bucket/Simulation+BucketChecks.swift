import Bucket
import ClusterProtocol
import CommitLog
import Maintenance
import Replication
import LogState
import Raft
import SimulatedDisk

/// Feeds `BucketChecker`, and compares every restore point with the model.
extension Simulation {
  mutating func checkBucket() {
    guard let bucket else { return }
    do {
      if let breach = bucket.store.breach { throw Breach(breach) }
      for change in exchange(&bucket.store.changes, with: []) {
        note("history \(change.history) \(change.bytes == nil ? "deletes" : "puts") \(change.name)")
        mix(UInt64(change.bytes?.count ?? 0))
        try bucket.checker.check(change)
        if change.bytes == nil, !bucket.checker.hasChangedOwner {
          try checkExpiry(of: change.name, bucket)
        }
      }
      while bucket.index < oracle.lastCommitted {
        bucket.index += 1
        guard let state = oracle.entry(bucket.index).logs.bucket else { continue }
        note("entry \(bucket.index) commits \(state)")
        if let new = try bucket.checker.follow(state, at: bucket.index, of: 0), new.isRestorePoint {
          _ = restore(new.name, asOf: new.lastIndex)
        }
      }
      if let second = bucket.second, case let state = second.node.applied,
        let new = try bucket.checker.follow(state.bucket, at: state.position.index, of: 1),
        new.isRestorePoint
      {
        verdict.takeOvers = 1
        _ = restore(new.name, asOf: second.point.manifest.lastIndex)
      }
    } catch {
      oracle.fail("bucket: \(error)")
    }
  }

  /// Checks in true time that a replaced restore point has stayed long enough.
  private func checkExpiry(of name: String, _ bucket: SimulatedBucket) throws {
    let points: [Manifest] = bucket.checker.committed.filter(\.isRestorePoint)
    guard let deleted = ObjectName(name),
      let next = points.drop(while: { $0.name != deleted }).dropFirst().first,
      let age = oracle.age(of: next.lastIndex), age + Self.clockTolerance < bucket.options.keep
    else { return }
    throw Breach("\(name) is deleted \(age / 1_000_000) ms after its replacement")
  }

  mutating func checkSaved(_ id: UInt64, _ node: Int) {
    guard let bucket, let change = bucket.saves.removeValue(forKey: id),
      let state = nodes[node].replica?.applied.bucket
    else { return }
    do { try bucket.checker.checkSaved(state, through: change) } catch {
      oracle.fail("bucket: \(error)")
    }
  }

  mutating func noteLocalEntries(_ node: Int, _ engine: LogEngine<SimulatedDisk>) {
    guard bucket != nil else { return }
    let first: UInt64 = engine.firstIndex
    nodes[node].localEntries = engine.localPacks.filter { !$0.isGap }.map { Range($0.indexes) }
    nodes[node].localEntries.append(first..<engine.tail.nextIndex)
    nodes[node].committedEntries = first..<max(first, engine.tail.commitMark + 1)
  }

  /// Whether a snapshot may leave this gap: it has cost the node no pack and no committed entry, and is evicted elsewhere.
  func maySkip(_ gap: ClosedRange<UInt64>, _ node: Int) -> Bool {
    let own: [Range<UInt64>] = nodes[node].localEntries.dropLast() + [nodes[node].committedEntries]
    return wasReferred(for: gap, node) && !own.contains { $0.overlaps(gap) }
  }

  /// Whether a node has yet to close such a gap.
  func hasSkipped(_ node: Int) -> Bool {
    guard let engine = nodes[node].replica?.engine else { return false }
    return engine.packFaults.contains { $0.isGap && wasReferred(for: $0.indexes, node) }
  }

  /// The other node's word is not enough: a committed manifest has to cover the entries.
  private func wasReferred(for gap: ClosedRange<UInt64>, _ node: Int) -> Bool {
    gap.upperBound <= nodes[node].lastReferred
      && bucket?.checker.committed.contains { gap.upperBound <= $0.lastIndex } == true
  }

  mutating func checkEviction(_ node: Int) {
    guard let bucket, let engine = nodes[node].replica?.engine,
      case let before = exchange(&nodes[node].evicted, with: engine.evictedThrough),
      before < engine.evictedThrough
    else { return }
    note("n\(node + 1) evicts through entry \(engine.evictedThrough)")
    verdict.evictions += 1
    if nodes[node].lastReferred == 0, engine.manifest?.name.owner != nodes[node].ownerNumber {
      oracle.fail("bucket: invariant 6: n\(node + 1) evicts after a take-over")
    }
    checkBucket()
    // A job is made a moment before the simulator sees it.
    let (earlier, last): ([String], [String]) = bucket.damagedAtJobs[node] ?? ([], [])
    do {
      try bucket.checker.checkEviction(
        before + 1...engine.evictedThrough, having: nodes[node].localEntries, by: engine.manifest,
        bucket.clients[node], damaged: last.filter(earlier.contains))
    } catch {
      oracle.fail("bucket, n\(node + 1): \(error)")
    }
  }

  /// Whether a read may end with this error: a request has just failed. Nothing is ever lost while one history owns the bucket.
  func isStoreFailure(_ error: any Error) -> Bool {
    guard let bucket, case .remote(let object, let isLost, _)? = error as? CommitLogError else {
      return false
    }
    // Damaged bytes may have been fetched ahead.
    if !isLost, now + Plan.second < options.duration, bucket.store.garbled.contains(object) {
      return true
    }
    return bucket.store.lastFailure == now && (!isLost || bucket.checker.hasChangedOwner)
  }

  /// Starts a server from a restore point, and reads all its records.
  /// - Parameter index: the last entry that it shares with the simulated cluster.
  mutating func restore(_ name: ObjectName, asOf index: UInt64) -> RestoredCluster? {
    guard let bucket else { return nil }
    verdict.restores += 1
    do {
      let restored: RestoredCluster = try RestoredCluster(name, bucket)
      var state: ReplicatedState = restored.point.state
      // A restore names the manifest, which no entry before its checkpoint can.
      state.bucket.manifest = oracle.state(at: index).manifest
      if state.position.index == index,
        let what = oracle.state(at: index).difference(from: state, mayStartAt: earlyStart)
      {
        throw Breach(what)
      }
      guard restored.node.engine.offsets == state.start.offset..<state.tail.nextOffset else {
        throw Breach("the default log has the offsets \(restored.node.engine.offsets)")
      }
      try checkRecords(restored: restored.node, asOf: index)
      return restored
    } catch {
      oracle.fail("bucket: the restore point \(name): \(error)")
      return nil
    }
  }

  private mutating func checkRecords(restored node: Replica<SimulatedDisk>, asOf index: UInt64)
    throws
  {
    let (reader, end): (LogReader<SimulatedDisk>, UInt64) = (
      LogReader(node.engine, reach: .bucket), oracle.state(at: index).nextOffset
    )
    checkRecords("a restored server", node.engine, end: end)
    for offset in end..<node.committedEnd {
      let record: Record? = try reader.read(from: offset, maxRecords: 1, maxBytes: 1 << 10).first
      guard record?.value == RestoredCluster.value(at: offset) else {
        throw Breach("offset \(offset) has changed")
      }
    }
    for log in node.applied.logs.all where !KeyedClients.owns(log.name) {
      if log.belongsToQueue || log.name == GuardClients.log {
        try checkCount(of: log, reader)
        continue
      }
      var cursor: LogCursor = LogCursor(nextOffset: log.offsets.lowerBound)
      while case let offset = cursor.nextOffset, offset < log.offsets.upperBound {
        var records: [Record] = []
        _ = try reader.read(
          &cursor, of: log.parts, limit: .max, maxRecords: .max, maxBytes: .max
        ) {
          records = $0.decoded
        }
        guard !records.isEmpty else { throw Breach("\(log.name) ends at offset \(offset)") }
        check(records, from: offset, of: log)
      }
    }
    try keyed?.model.follow(watcher.oracle)
    guard let model = keyed?.model.abortingOpen(asOf: index) else { return }
    try KeyedReader(node.engine, node.applied.logs, known: index...index).readAll(model)
  }

  private func checkCount(of log: NamedLog, _ reader: LogReader<SimulatedDisk>) throws {
    var (cursor, count): (LogCursor, Int) = (LogCursor(nextOffset: log.offsets.lowerBound), 0)
    while try reader.read(
      &cursor, of: log.parts, limit: .max, maxRecords: .max, maxBytes: .max, { count += $0.count })
      == .run
    {}
    guard count == log.records else {
      throw Breach("\(log.name) has \(count) records, not \(log.records)")
    }
  }

  // MARK: Progress

  /// Extends a run until the owner has a new restore point, has repaired its objects and deleted the garbage, and the nodes
  /// have evicted or fetched back.
  mutating func waitForBucket() {
    guard let bucket else { return }
    let (end, known): (UInt64, Int) = (now + 12 * Plan.second, bucket.checker.committed.count)
    let acknowledged: Int = verdict.acknowledged
    while oracle.breach == nil, let what = missingProgress(bucket, since: known, acknowledged) {
      if leader == nil, needsAcceptedLoss { return }
      guard now < end else {
        return oracle.fail(
          "bucket: no progress without faults: \(what); \(leader.map(uploadStatus) ?? "")")
      }
      if plan.steps.contains(where: \.fault.takesSpaceForGood) {
        makeSpace(percent: 100, keepsOne: false)
      }
      for name in bucket.store.rotten { suspect(name) }
      run(until: now + Plan.second / 2)
    }
    if bucket.checker.hasChangedOwner, let point = bucket.checker.keeps.lastPoint(of: 0) {
      _ = restore(point.name, asOf: point.lastIndex)
    }
    guard bucket.checker.claims.owner == 1, let second = bucket.second,
      second.uploader.refusal == nil
    else { return }
    do { try checkRecords(restored: second.node, asOf: second.point.manifest.lastIndex) } catch {
      oracle.fail("bucket: the new owner: \(error)")
    }
  }

  private func missingProgress(_ bucket: SimulatedBucket, since known: Int, _ acknowledged: Int)
    -> String?
  {
    let checker: BucketChecker = bucket.checker
    if checker.hasChangedOwner {
      // A take-over that has failed after its claim leaves the bucket to the next one.
      let isStuck: Bool = checker.claims.owner == 0 || bucket.second?.uploader.refusal != nil
      return isStuck || checker.committed.count > known ? nil : "the new owner uploads nothing"
    }
    if bucket.localBytes != nil, verdict.acknowledged == acknowledged {
      return "writes do not resume"
    }
    // The uploader's word is not enough: a restore point must have all committed records.
    let saved = Int(checker.committed.last(where: \.isRestorePoint)?.lastIndex ?? 0)
    let isIdle: Bool =
      leader.flatMap { nodes[$0].uploader?.status(at: instant) }?.phase == .current
      && !oracle.committed.dropFirst(saved).contains { FrameKind(rawValue: $0.kind).hasRecords }
    guard isIdle || checker.committed[known...].contains(where: \.isRestorePoint) else {
      return "no restore point"
    }
    if checker.current[0]?.packs.contains(where: { bucket.store.rotten.contains("\($0.name)") })
      == true
    {
      return "a damaged object stays"
    }
    let kept: Set<ObjectName> = Set(
      checker.remaining.flatMap { $0.objects.map(\.name) + [$0.name] })
    if let point = checker.committed[..<known].last?.restorePoint,
      let garbage = bucket.garbage(before: point)
    {
      return "\(garbage) stays"
    }
    for node in leader.map(members(of:)) ?? [] {
      guard let replica = nodes[node].replica, case let engine = replica.engine else { continue }
      if engine.packs.contains(where: { !$0.isSound }) { return "n\(node + 1) lacks records" }
      let used: [PackObject] =
        engine.manifest?.packs.filter { $0.indexes.lowerBound <= engine.evictedThrough } ?? []
      if used.contains(where: { !kept.contains($0.name) }) {
        return "n\(node + 1) uses deleted objects"
      }
      if !used.isEmpty, localBytes(node) == nil { return "n\(node + 1) does not fetch back" }
      // The leader may keep segments for a follower.
      if let limit = localBytes(node)?.maxBytes, node != leader, storedBytes(replica) > limit,
        let oldest = engine.packs.first(where: { !$0.isRemote })?.indexes
          ?? engine.segmentSizes.first(where: { !$0.isOpen })?.indexes,
        oldest.upperBound <= checker.committed[..<known].last?.lastIndex ?? 0
      {
        return "n\(node + 1) does not evict"
      }
    }
    return nil
  }
}
