import Bucket
import ClusterProtocol
import CommitLog
import ErasureCoordinator
import LogState
import Maintenance
import Raft
import Replication
import SimulatedDisk

/// Checks that no server, and no leader, claims too early that a sweep is done (rule 64). It decodes the records in the files,
/// and asks `KeyedModel` which were dead. Compaction, aborts, truncations and deletions supply those.
final class SweepChecker {
  var random: SeededRandom
  /// By server: the last sweep of which its files were found clean, and those files.
  var verified: [NodeID: (sweep: UInt64, files: [UInt64])] = [:]

  init(seed: UInt64) { random = SeededRandom(seed: seed ^ 0x73_7765_6570) }

  func check(_ replica: Replica<SimulatedDisk>, _ model: KeyedModel) throws {
    let (sweep, packs): (UInt64, [PackSummary]) = (
      replica.disk.maintenance.sweeper.progress.index, replica.engine.localPacks
    )
    let old: (sweep: UInt64, files: [UInt64]) = verified[replica.id] ?? (0, [])
    guard sweep > 0, sweep > old.sweep || packs.map(\.id) != old.files else { return }
    guard replica.engine.firstIndex > sweep else {
      throw Breach("clean too early: a segment is older than the sweep \(sweep)")
    }
    // The claim stands even if a read fails.
    verified[replica.id] = (max(old.sweep, sweep), packs.map(\.id))
    let reader: PieceReader<SimulatedDisk> = PieceReader(
      replica.engine, reach: .disk, prefersPacks: true, sharesCache: false)
    for pack in packs where pack.isSound { try check(pack.indexes, reader, model, asOf: sweep) }
  }

  func check(
    _ store: SimulatedStore, _ engine: LogEngine<SimulatedDisk>, _ model: KeyedModel,
    asOf sweep: UInt64
  ) throws {
    for (text, bytes) in store.objects.sorted(by: { $0.key < $1.key }) {
      guard let name = ObjectName(text), name.kind == .manifest,
        let manifest = try? Manifest(decoding: bytes, named: name)
      else { continue }
      for object in manifest.packs {
        guard let bytes = store.objects[object.name.description],
          let reader = try? PieceReader(engine, object: object, bytes: bytes)
        else { continue }
        try check(object.indexes, reader, model, asOf: sweep)
      }
    }
  }

  private func check(
    _ indexes: ClosedRange<UInt64>, _ reader: PieceReader<SimulatedDisk>, _ model: KeyedModel,
    asOf sweep: UInt64
  ) throws {
    var next: UInt64 = indexes.lowerBound
    while next <= min(indexes.upperBound, sweep),
      let pieces = try? reader.read(next...indexes.upperBound, where: { _ in true })
    {
      var dead: String?
      _ = pieces.allSatisfy { piece, bytes in
        for offsets in piece.storedOffsets(in: bytes) {
          guard let offset = model.firstDead(among: offsets, of: piece.part.log, asOf: sweep) else {
            continue
          }
          dead = "offset \(offset) of log \(piece.part.log)"
        }
        return dead == nil
      }
      if let dead {
        throw Breach("clean too early: the pack \(indexes) has \(dead) after the sweep \(sweep)")
      }
      next = pieces.indexes.upperBound + 1
    }
  }
}

extension Simulation {
  /// Checks the claims of these servers, and does what a leader's `keepErasures` and its operator do.
  mutating func useSweeps(_ running: [Int]) {
    guard let checker = sweeps else { return }
    for node in running {
      guard let replica = nodes[node].replica else { continue }
      checkKeys(node) { try checker.check(replica, $0.model) }
    }
    if checker.random.oneIn(50), let node = running.randomElement(using: &checker.random) {
      checkConfirmation(by: node)
    }
    guard checker.random.oneIn(5),
      let node = running.filter(isLeader).randomElement(using: &checker.random),
      let leader = nodes[node].replica, leader.applied.featureLevel >= FeatureLevel.version2
    else { return }
    let erasures: Erasures = leader.applied.erasures
    var requests: [ErasureRequest] = erasures.isDue(at: leader.logTime) ? [.sweep] : []
    if !isHealed, checker.random.oneIn(erasures.open.isEmpty ? 10 : 60) {
      requests.append(.erase(ErasureStep(of: "", by: "", isUrgent: true)))
    }
    if let request = survey(by: node, of: running).request(for: erasures) {
      if case .finish(let sweep, let members, _) = request {
        checkFinish(of: sweep, by: members, node)
      }
      requests.append(request)
    }
    send(requests.map { .command(.coordinated($0)) }, to: node, leader)
  }

  /// Extends a run until all erasures are finished. A sweep may wait for space, so an operator makes some.
  mutating func waitForSweeps() {
    guard sweeps != nil else { return }
    let end: UInt64 = now + 20 * Plan.second
    while oracle.breach == nil, let leader, let erasures = nodes[leader].replica?.applied.erasures,
      let erasure = erasures.open.first, !nodes.contains(where: \.isUnrepairable)
    {
      guard now < end else {
        let holders: [SweepSurvey.Holder] = survey(by: leader, of: Array(nodes.indices))
          .holders(of: erasure, among: erasures)
        return oracle.fail("sweep: no progress without faults: \(holders)")
      }
      if hasFiniteDisks { makeSpace(percent: 100, keepsOne: false) }
      run(until: now + Plan.second / 4)
    }
  }

  private func survey(by leader: Int, of running: [Int]) -> SweepSurvey {
    let servers: [(member: Member, report: ServerReport?)] =
      (nodes[leader].replica?.latest.members ?? []).map { member in
        guard case let node = number(member.id), running.contains(node), id(node) == member.id,
          let replica = nodes[node].replica
        else { return (member, nil) }
        var report: ServerReport = ServerReport()
        (report.sweptIndex, report.unswept) = replica.disk.maintenance.sweeper.progress
        return (member, report)
      }
    return SweepSurvey(
      servers,
      bucket: bucket == nil
        ? nil : nodes[leader].uploader?.status(at: instant)?.sweep ?? BucketSweep())
  }

  private mutating func checkFinish(of sweep: UInt64, by members: Set<NodeID>, _ leader: Int) {
    guard let checker = sweeps, let engine = nodes[leader].replica?.engine else { return }
    verdict.count("finished sweeps")
    if members.contains(where: { checker.verified[$0]?.sweep ?? 0 < sweep }) {
      return oracle.fail("clean too early: a member has not done the sweep \(sweep)")
    }
    // What another owner writes is not this cluster's to sweep.
    guard let bucket, !bucket.checker.hasChangedOwner else { return }
    checkKeys(leader, "the bucket of ") {
      try checker.check(bucket.store, engine, $0.model, asOf: sweep)
    }
  }
}
