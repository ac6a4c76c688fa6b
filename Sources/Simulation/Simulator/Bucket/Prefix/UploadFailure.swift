import Bucket
import ClusterProtocol
import CommitLog
import Replication
import LogState
import Raft

/// For some seconds, the only owner cannot read back its uploads of one kind. It must neither fill the bucket, nor evict its
/// copy of an object that it cannot rewrite meanwhile.
struct UploadFailure {
  private let world: PrefixWorld
  private let owner: PrefixCluster

  init(_ world: PrefixWorld, _ owner: PrefixCluster) { (self.world, self.owner) = (world, owner) }

  private var current: Manifest? { world.bucket.checker.current[owner.history] }

  func run() throws {
    try owner.restart(evicts: false)
    try world.run(for: 2 * Plan.second)
    try world.wait(for: owner) { world.uploads.last == current?.name ? nil : "no round ends" }
    let kind: ObjectName.Kind = ObjectName.Kind.allCases[world.random.below(3 as Int)]
    let (known, evicted): (Int, UInt64) = (world.uploads.count, owner.node.engine.evictedThrough)
    let victim: PackObject? = current?.packs.first { $0.indexes.lowerBound > evicted }
    world.note("new \(kind.rawValue) cannot be read")
    world.store.unreadablePrefix = kind.prefix
    if let victim {
      world.note("\(victim.name) is damaged")
      world.store.lose("\(victim.name)", .damaged)
      owner.uploader?.suspect(victim.name)
    }
    try world.run(for: 3 * Plan.second)
    if let again = world.uploads[known...].drop(while: { $0.kind != kind }).dropFirst().first {
      throw Breach("\(again) is stored, although the upload before it still cannot be read")
    }
    if let victim { try checkEviction(of: victim) }
    world.store.heal()
    try world.wait(for: owner) {
      guard let point = world.bucket.checker.keeps.lastPoint(of: owner.history),
        world.uploads[known...].contains(point.name), world.isWhole(point)
      else { return "restore points do not resume after failed uploads" }
      return nil
    }
  }

  private func checkEviction(of victim: PackObject) throws {
    guard current?.packs.contains(where: { $0.name == victim.name }) == true else { return }
    guard owner.node.applied.bucket.notes.damaged.contains("\(victim.name)") else {
      throw Breach("the leader does not note that \(victim.name) is damaged")
    }
    try owner.restart(evicts: true)
    try world.run(for: Plan.second)
    let engine: LogEngine = owner.node.engine
    guard engine.evictedThrough >= victim.indexes.lowerBound,
      engine.manifest?.packs.contains(where: { $0.name == victim.name }) == true
    else { return }
    throw Breach("invariant 3: a server evicts its copy of \(victim.name), which is damaged")
  }
}
