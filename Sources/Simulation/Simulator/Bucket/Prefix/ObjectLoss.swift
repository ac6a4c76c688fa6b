import Bucket
import CommitLog
import Maintenance
import Replication
import Raft

/// The bucket loses objects of its only owner, whose operator does what the status says. Then restore points have to resume.
struct ObjectLoss {
  private let world: PrefixWorld
  private let owner: PrefixCluster

  init(_ world: PrefixWorld, _ owner: PrefixCluster) { (self.world, self.owner) = (world, owner) }

  private var current: Manifest? { world.bucket.checker.current[owner.history] }

  func run() throws {
    try world.run(for: world.random.below(2 * Plan.second))
    // The checker could not follow a manifest that is lost before its commit.
    try world.wait(for: owner) {
      world.uploads.last == current?.name && current?.isRestorePoint == true
        && current.map { world.store.objects[$0.marker] != nil } == true ? nil : "no round ends"
    }
    guard let before = current else { return }
    if world.random.oneIn(4) {
      emptyBucket()
    } else {
      for _ in 0...world.random.below(3 as Int) { loseObject(of: before) }
    }
    if world.random.oneIn(2) { try owner.restart() }
    var nextLook: UInt64 = world.store.now + Plan.second
    try world.wait(for: owner) {
      if world.store.now >= nextLook {
        nextLook = world.store.now + Plan.second / 2
        try followAdvice()
      }
      guard let point = world.bucket.checker.keeps.lastPoint(of: owner.history),
        point.name > before.name, world.isWhole(point), owner.uploader?.hasOpenRequests == false,
        world.store.objects[BucketOwners.claim(point.name.owner)] != nil
      else { return "restore points do not resume after a loss" }
      return nil
    }
    try world.stopAndCheck()
    try owner.restart()
  }

  private func emptyBucket() {
    world.note("the bucket is emptied")
    for name in world.store.objects.keys.sorted() { world.store.lose(name, .missing) }
    world.bucket.checker.keeps.release { _ in true }
  }

  private func loseObject(of point: Manifest) {
    let pack: ObjectName = point.packs[world.random.below(point.packs.count)].name
    let objects: [ObjectName] = [pack, pack, point.name, point.checkpoint?.name ?? pack]
    var (name, loss): (String, SimulatedStore.Loss) = (point.marker, .missing)
    switch world.random.below(6 as Int) {
    case 0: break
    case 1: name = BucketOwners.claim(point.name.owner)
    default:
      name = "\(objects[world.random.below(objects.count)])"
      if world.random.oneIn(3) { loss = .archived }
    }
    world.note("\(name) is \(loss)")
    world.store.lose(name, loss)
  }

  /// Gives up the logs that the cluster names, and no others.
  private func followAdvice() throws {
    guard let uploader = owner.uploader, !uploader.hasOpenRequests else { return }
    let status: UploadStatus = uploader.status
    let texts: [String] =
      [status.detail, status.advice, uploader.refusal ?? ""] + status.damaged.map(\.error)
    world.note("history \(owner.history) is \(status.phase): \(texts)")
    for (number, log) in owner.contents.logs.enumerated()
    where texts.contains(where: { $0.contains("\"\(log.label)\"") }) {
      try owner.empty(number)
    }
    if texts.contains(where: { $0.contains("take-over") }) { uploader.request(.takeOver) }
  }
}
