import Bucket
import CommitLog
import Maintenance
import Replication
import Raft

/// A run of the profile `prefix`: operators start empty, copied and restored clusters on one prefix, and give them commands.
/// It is separate from `Simulation`, whose oracle knows only one history.
final class PrefixSimulation {
  private static let maxRunning: Int = 3

  private let world: PrefixWorld
  private let duration: UInt64
  /// The histories before this one never start again.
  private var firstUsable: Int = 0
  /// An exception to that.
  private var survivor: Int = 0

  init(_ options: Simulation.Options) {
    (world, duration) = (PrefixWorld(options), options.duration)
  }

  private var checker: BucketChecker { world.bucket.checker }

  private var usable: [PrefixCluster] {
    world.clusters.filter { $0.history >= firstUsable || $0.history == survivor }
  }

  /// Acts for the run's length. Waits for progress take extra time.
  func run() -> Simulation.Verdict {
    do {
      try world.addCluster().beginEmpty()
      try world.run(for: 2 * Plan.second)
      var time: UInt64 = 0
      while time < duration {
        try act()
        world.verdict.faults += 1
        time += try pause()
      }
      try discardSome(by: settle())
      try world.stopAndCheck()
    } catch {
      world.verdict.breach = "\(error)"
    }
    world.verdict.breachTime = world.store.now
    world.verdict.takeOvers = checker.claims.mayClaim.count
    return world.verdict
  }

  /// A short one lets the next action meet the last one half done.
  private func pause() throws -> UInt64 {
    let time: UInt64 = world.random.below(world.random.oneIn(2) ? 150_000_000 : 2 * Plan.second)
    try world.run(for: time)
    return time
  }

  private func pick<Item>(_ items: [Item]) -> Item? { items.randomElement(using: &world.random) }

  private func act() throws {
    switch world.random.below(20 as Int) {
    case 0, 1: try beginEmpty()
    case 2, 3, 4: try copy(isMoved: true)
    case 5, 6: try copy(isMoved: false)
    case 7, 8: try restore()
    case 9, 10: request(.takeOver, of: pick(world.running))
    case 11: request(.save(isForced: world.random.oneIn(2)), of: pick(world.running))
    case 12:
      guard let kept = pick(world.bucket.keptPoints) else { break }
      request(.discard(kept.point.name), of: pick(world.running))
    case 13, 14:
      guard let cluster = pick(usable) else { break }
      world.note("history \(cluster.history) starts again")
      try cluster.restart()
    case 15, 16:
      world.store.rates = [:]
      guard let fault = pick(RequestFault.allCases) else { break }
      world.note("some requests have the fault \(fault)")
      world.store.rates[fault] = 4 + world.random.below(20 as Int)
    case 17: try UploadFailure(world, try settle()).run()
    default:
      let owner: PrefixCluster = try settle()
      (firstUsable, survivor) = (world.clusters.count, owner.history)
      try ObjectLoss(world, owner).run()
    }
    while world.running.count > Self.maxRunning { stop(pick(world.running)) }
  }

  private func request(_ request: UploadRequest, of cluster: PrefixCluster?) {
    guard let cluster else { return }
    world.note("history \(cluster.history) gets \(request)")
    cluster.uploader?.request(request)
  }

  private func stop(_ cluster: PrefixCluster?) {
    guard let cluster else { return }
    world.note("history \(cluster.history) stops")
    cluster.stop()
  }

  // MARK: New clusters

  private func beginEmpty() throws {
    if !world.random.oneIn(3) { for cluster in world.running { stop(cluster) } }
    let cluster: PrefixCluster = world.addCluster()
    world.note("history \(cluster.history) begins empty")
    try cluster.beginEmpty()
    _ = try pause()
    request(.takeOver, of: cluster)
  }

  private func copy(isMoved: Bool) throws {
    let originals: [PrefixCluster] = usable.filter {
      checker.hasOwnNumber($0.history) && checker.keeps.protected.contains($0.history)
        && $0.uploader?.hasOpenRequests != true
    }
    guard isMoved || !world.store.hasLateRequests, let original = pick(originals.suffix(2)) else {
      return
    }
    let copy: PrefixCluster = world.addCluster(at: isMoved ? nil : original.address)
    world.note("history \(copy.history) at \(copy.address) is a copy of \(original.history)")
    if isMoved {
      world.bucket.checker.add(copy.history, movedFrom: original.history)
    } else {
      let deadline: UInt64 = world.store.now + world.bucket.options.keep / 2
      world.bucket.checker.add(copy.history, twinOf: original.history, deadline: deadline)
    }
    try copy.begin(asCopyOf: original)
    if world.random.oneIn(isMoved ? 2 : 4) { stop(original) }
    for log in copy.contents.logs.indices where !world.random.oneIn(3) { try copy.empty(log) }
    guard world.random.oneIn(2) else { return }
    _ = try pause()
    request(.takeOver, of: world.random.oneIn(2) ? copy : original)
  }

  private func restore() throws {
    if world.random.oneIn(2) { for cluster in world.running { stop(cluster) } }
    let points: [Manifest] = checker.remaining.filter {
      $0.isRestorePoint && world.store.objects[$0.marker] != nil && world.isWhole($0)
    }
    guard let point = world.random.oneIn(2) ? points.last : pick(points) else { return }
    let cluster: PrefixCluster = world.addCluster()
    world.note("history \(cluster.history) is restored from \(point.name)")
    world.bucket.checker.add(cluster.history, restoredFrom: point)
    try world.restore(point, as: cluster)
    _ = try pause()
    if !world.random.oneIn(4) { request(.takeOver, of: cluster) }
  }

  // MARK: Progress

  /// Ends all faults, stops all clusters, and makes one the only owner. Any protected one must be able to go on.
  private func settle() throws -> PrefixCluster {
    world.store.heal()
    try world.checkChanges()
    try world.stopAndCheck()
    let able: [PrefixCluster] = usable.filter { checker.keeps.protected.contains($0.history) }
    let chosen: PrefixCluster? = pick(able)
    let owner: PrefixCluster = chosen ?? world.addCluster()
    if chosen == nil { try owner.beginEmpty() } else { try owner.restart() }
    for command in [UploadRequest.takeOver, .save(isForced: true)] {
      request(command, of: owner)
      try world.wait(for: owner) {
        owner.uploader?.hasOpenRequests == true ? "\(command) gets no answer" : nil
      }
      if let why = owner.uploader?.refusal {
        throw Breach("invariant 8: history \(owner.history) cannot take over: \(why)")
      }
    }
    let owners = BucketOwners(
      world.store.objects.keys.filter { $0.hasPrefix(BucketOwners.prefix) }.sorted())
    guard !owners.isDisputed, checker.current[owner.history]?.name.owner == owners.highest else {
      throw Breach("history \(owner.history) is not the only owner after its take-over")
    }
    return owner
  }

  /// Then all that is not kept has to expire.
  private func discardSome(by owner: PrefixCluster) throws {
    guard let point = checker.current[owner.history]?.restorePoint else {
      throw Breach("history \(owner.history) has no restore point")
    }
    // A manifest that cannot be read keeps all objects.
    let names: [String] = world.bucket.keptPoints.filter {
      world.random.oneIn(2) || world.bucket.manifests(of: $0).contains { $0 == nil }
    }.map(\.point.name)
    for name in names { request(.discard(name), of: owner) }
    try world.wait(for: owner) {
      let kept: [KeptPoint] = world.bucket.keptPoints
      if let left = kept.first(where: { names.contains($0.point.name) }) { return "\(left) stays" }
      return world.store.objects.keys.sorted().first { (text: String) -> Bool in
        guard let name = RestoreMarker(text)?.manifest ?? ObjectName(text), name.kind == .manifest
        else { return false }
        return name < point && !kept.contains { $0.keeps(name) }
      }.map { "\($0) does not expire" }
    }
    try world.wait(for: owner) { world.bucket.garbage(before: point).map { "\($0) stays" } }
  }
}
