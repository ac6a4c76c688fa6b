import ClusterProtocol
import CommitLog
import DiskPlanner
import Mutants

/// Reads from the bucket what the next `BucketChange` needs. It changes nothing in the log, and holds no lock while it waits.
struct BucketPreparation<D: Disk> {
  let run: BucketRun
  let layout: DiskLayout
  let engine: LogEngine<D>
  let store: any ObjectStore
  var result: BucketJobResult

  /// Fills in `result`. Returns the pack for the change `fetchBack`.
  mutating func prepare() throws(CommitLogError) -> PackWriter<D>? {
    do throws(CommitLogError) {
      if let referral = run.referral { result.change = try follow(referral) }
    } catch {
      // One unreadable object must not keep this server on a manifest that expires.
      result.failure = error
    }
    guard result.change == nil else { return nil }
    // After a restart, the applied state may name an earlier manifest than the adopted one.
    let adopted: ObjectName? = engine.manifest?.name
    let name: ObjectName? = ObjectName(run.state.manifest).flatMap {
      $0 >= adopted ?? $0 ? $0 : nil
    }
    var newer: Manifest?
    if let name, name != adopted ?? name { newer = try readManifest(name) }
    // This change stands if eviction fails.
    result.change = newer.map { .adopt($0, by: run.liveness.asOfIndex) }
    switch step {
    case nil: break
    case .awaitUpload(let last): result.awaitedIndex = name == nil ? 0 : last
    case .evict(let last):
      guard let name else { break }
      let manifest: Manifest = if let newer { newer } else { try readManifest(name) }
      guard try isOwned() else { break }
      result.change = .evict(try check(through: last, by: manifest), by: run.liveness.asOfIndex)
    case .fetch(let indexes): if newer == nil { return try download(indexes) }
    }
    return nil
  }

  private var step: EvictionStep? {
    guard let mark = run.localBytes else {
      guard let pack = engine.packs.last(where: \.isRemote) else { return nil }
      return .fetching(LogFile(.sortedPack, pack.indexes, bytes: pack.remoteBytes), into: layout)
    }
    guard run.state.isOwned, case let size = engine.disk.space(of: engine.folder).total else {
      return nil
    }
    return .evicting(
      from: layout, localBytes: size == 0 ? mark.maxBytes : mark.bytes(of: size),
      uploaded: run.state.index)
  }

  private func readManifest(_ name: ObjectName) throws(CommitLogError) -> Manifest {
    if let adopted = engine.manifest, adopted.name == name { return adopted }
    let manifest: Manifest = try Manifest(name, from: store)
    // The entries of a restored backup name the manifests of the log that it was taken from.
    guard manifest.log == engine.identity.logInstanceID else {
      throw .remote(
        object: "\(name)", isLost: false, why: "it belongs to another log, \(manifest.log)")
    }
    return manifest
  }

  private mutating func download(_ indexes: ClosedRange<UInt64>) throws(CommitLogError)
    -> PackWriter<D>
  {
    let (reader, logs) = (PieceReader(engine, reach: .bucket, sharesCache: false), run.liveness.all)
    let writer = try PackWriter(engine, from: indexes.lowerBound, name: "downloaded")
    defer { if result.change == nil { writer.discard() } }
    try writer.add(through: indexes.upperBound) { (next) throws(CommitLogError) in
      try reader.read(next, keeping: logs)
    }
    try writer.finish()
    result.change = .fetchBack
    return writer
  }

  private mutating func check(through last: UInt64, by manifest: Manifest) throws(CommitLogError)
    -> Eviction
  {
    try engine.checkEviction(
      through: last, by: manifest, readsTables: !Mutant.evictsWithoutReading.isOn
    ) { (object) throws(CommitLogError) in try result.checks.inspect(object, engine) }
  }

  /// False if another history has taken the bucket over.
  private func isOwned() throws(CommitLogError) -> Bool {
    do throws(ObjectStoreError) { return try BucketOwners.admits(run.state, in: store) } catch {
      throw .remote(object: BucketOwners.prefix, isLost: false, why: error.description)
    }
  }

  /// How this server gets entries that another one has evicted; nil if it no longer lacks them. It need not own the bucket for
  /// that, or a restored cluster could not grow.
  private mutating func follow(_ referral: Referral) throws(CommitLogError) -> BucketChange? {
    guard let wanted = layout.coverage.wanted(goal: run.terms.goal),
      wanted.contains(referral.entry),
      referral.manifest >= engine.manifest?.name ?? referral.manifest
    else { return nil }
    if referral.needsOwnership, try !isOwned() { return nil }
    let manifest: Manifest = try readManifest(referral.manifest)
    guard let object = manifest.packs.first(where: { $0.indexes.contains(referral.entry) }) else {
      return nil
    }
    // A damaged pack may have later entries than the bucket, and is no reason to give up the packs before it.
    if engine.localPacks.contains(where: { !$0.isGap && $0.indexes == wanted }) {
      let last: UInt64 = min(wanted.upperBound, object.indexes.upperBound)
      return .repair(try read(referral.entry...last, of: object))
    }
    // The first packs of a log have to reach its segments.
    let first: UInt64 = engine.lastPacked == 0 ? engine.firstIndex : referral.entry
    let later: ArraySlice<PackObject> = manifest.packs.drop { $0.indexes.upperBound < first }
    let end: UInt64? = later.prefix(EvictionStep.maxFiles).last?.indexes.upperBound
    let last: UInt64 = min(wanted.upperBound, end ?? manifest.lastIndex)
    do throws(CommitLogError) {
      return .evict(try check(through: last, by: manifest), by: referral.asOfIndex)
    } catch {
      // Taking a part of an object needs its directory. If that is lost, all of it will do.
      guard case .remote(let name, true, _) = error, last > engine.lastPacked,
        let lost = later.first(where: { $0.indexes.contains(last) }), "\(lost.name)" == name
      else { throw error }
      return .evict(
        try check(through: lost.indexes.upperBound, by: manifest),
        by: referral.asOfIndex)
    }
  }

  private func read(_ indexes: ClosedRange<UInt64>, of object: PackObject)
    throws(CommitLogError) -> Pieces
  {
    let bytes: [UInt8]
    do throws(ObjectStoreError) { bytes = try store.get("\(object.name)", range: nil) } catch {
      throw CommitLogError(error, object: object.name)
    }
    return try PieceReader(engine, object: object, bytes: bytes).read(
      indexes, maxBytes: 16 << 20, where: { _ in true })
  }
}
