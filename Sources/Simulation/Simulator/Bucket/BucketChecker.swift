import ClusterProtocol
import CommitLog
import Maintenance
import Replication

/// Checks the store's changes and the committed manifests against the invariants in docs/internals/testing.md. Each cluster on
/// the prefix is a history with a number; the first one has 0.
struct BucketChecker {
  var claims: ClaimChecker = .init()
  var keeps: KeepChecker
  /// All manifests that an entry has named.
  private(set) var committed: [Manifest] = []
  /// The last one of each history.
  private(set) var current: [Int: Manifest] = [:]
  private let store: SimulatedStore
  /// The histories that were restored, and have no manifest of their own.
  private var restored: Set<Int> = []
  /// The numbers that twins use, with the time until which the one that stops can have its objects kept.
  private var contested: [UInt64: UInt64] = [:]
  /// The manifest that each owner number has committed after a take-over. One may have been on its way.
  private var lateManifests: [UInt64: ObjectName] = [:]
  /// Deleted manifests. A delayed upload can bring one back until the next collection, which no writer can prevent.
  private var expired: Set<ObjectName> = []

  init(_ store: SimulatedStore) { (self.store, keeps) = (store, KeepChecker(store)) }

  var hasChangedOwner: Bool { claims.hasChangedOwner }

  // MARK: Histories

  mutating func add(_ history: Int, restoredFrom point: Manifest) {
    current[history] = point
    restored.insert(history)
  }

  mutating func add(_ history: Int, movedFrom original: Int) {
    current[history] = current[original]
    claims.moved.insert(history)
  }

  /// A copy at the same addresses is like a restart, until one of the two notices the other.
  /// - Parameter deadline: until then, the manifest that both have cannot expire.
  mutating func add(_ history: Int, twinOf original: Int, deadline: UInt64) {
    current[history] = current[original]
    claims.add(twin: history, of: original)
    keeps.add(twin: history, of: original)
    if let number = current[original]?.name.owner { contest(number, until: deadline) }
  }

  private mutating func contest(_ number: UInt64, until deadline: UInt64) {
    contested[number] = deadline
    for history in keeps.protected where current[history]?.name.owner == number {
      keeps.suspend(history)
    }
  }

  /// Whether the history has committed a manifest under its last number, and is the only one with that.
  func hasOwnNumber(_ history: Int) -> Bool {
    guard let number = claims.lastNumber(of: history) else { return false }
    return current[history]?.name.owner == number && contested[number] == nil
  }

  // MARK: Manifests

  /// Takes the state after the entry `index`. Returns its manifest if that is new, and of an owner.
  mutating func follow(_ state: BucketState, at index: UInt64, of history: Int) throws -> Manifest?
  {
    guard let name = ObjectName(state.manifest), name != current[history]?.name else { return nil }
    let isDeposed: Bool = claims.isDeposed(name.owner)
    // Later states repeat the name, which is not in `current` if the new owner has deleted the manifest.
    if isDeposed, let late: ObjectName = lateManifests.updateValue(name, forKey: name.owner),
      late != name, contested[name.owner] == nil
    {
      throw Breach("invariant 6: a former owner goes on with \(name)")
    }
    let isOvertaken: Bool = current.contains {
      $0.key != history && claims.areTwins(history, $0.key) && $0.value.name > name
    }
    guard let bytes = store.objects[state.manifest] else {
      if isDeposed || isOvertaken { return nil }
      throw Breach("invariant 2: entry \(index) names \(name), which is missing")
    }
    let manifest: Manifest = try Manifest(decoding: bytes, named: name)
    let before: Manifest? = current.updateValue(manifest, forKey: history)
    try checkPacks(of: manifest, after: before)
    guard manifest.lastIndex == state.index, state.index < index,
      state.index >= before?.lastIndex ?? 0
    else {
      throw Breach(
        "invariant 2: \(name) ends with \(manifest.lastIndex), and entry \(index) says \(state.index)"
      )
    }
    committed.append(manifest)
    if restored.remove(history) != nil { keeps.release { $0 == before?.name } }
    if claims.claimant(of: name.owner) != history, contested[name.owner] == nil {
      contest(name.owner, until: 0)
    }
    keeps.committed(
      manifest, by: history, protects: !isDeposed && !isOvertaken && contested[name.owner] == nil)
    // A twin deletes what it does not know of.
    if isOvertaken { expired.insert(name) }
    guard !isDeposed, !isOvertaken else { return nil }
    for object in manifest.objects where !store.lost.contains("\(object.name)") {
      guard let bytes = store.objects["\(object.name)"], StoredObject(object.name, bytes) == object
      else {
        throw Breach("invariant 3: \(name) lists \(object.name), which is missing or damaged")
      }
    }
    return manifest
  }

  private func checkPacks(of manifest: Manifest, after before: Manifest?) throws {
    let name: ObjectName = manifest.name
    var inherited: [Manifest] = before.map { [$0] } ?? []
    // A server goes on from the manifest by which it reads its evicted entries.
    if let before, store.lost.contains("\(before.name)") || expired.contains(before.name) {
      inherited += committed.filter { $0.name < before.name && $0.log == manifest.log }
    }
    var next: UInt64 = 1
    for pack in manifest.packs {
      let isOwn: Bool =
        (pack.name.owner, pack.name.term) == (name.owner, name.term)
        && before.map { $0.name < pack.name } != false
      guard pack.indexes.lowerBound == next,
        isOwn || inherited.contains(where: { $0.packs.contains { $0.stored == pack.stored } })
      else {
        throw Breach("invariant 2: \(pack.name) does not belong into \(name)")
      }
      guard !manifest.isRestorePoint || pack.asOfIndex <= manifest.lastIndex else {
        throw Breach(
          "invariant 4: \(pack.name) is cleaned as of \(pack.asOfIndex), after \(manifest.lastIndex)"
        )
      }
      next = pack.indexes.upperBound + 1
    }
  }

  /// Checks the state with which a leader answers `save`.
  /// - Parameter change: the last one before the request.
  func checkSaved(_ state: BucketState, through change: UInt64) throws {
    guard let marker = RestoreMarker(latestOf: state), marker.index >= change,
      store.everStored.contains(marker.description)
    else { throw Breach("`save` succeeds, but no restore point has entry \(change)") }
  }

  // MARK: Changes of the store

  mutating func check(_ change: SimulatedStore.Change) throws {
    try claims.check(change)
    guard change.bytes == nil else { return noteDispute(change) }
    try keeps.checkDeletion(of: change.name)
    guard let name = ObjectName(change.name) else { return }
    guard let last = current[change.history], name < last.name else {
      throw Breach("invariant 5: \(name) is deleted, but precedes no committed manifest")
    }
    if name == last.restorePoint {
      throw Breach("invariant 5: the latest restore point is deleted")
    }
    for manifest in remaining where manifest.objects.contains(where: { $0.name == name }) {
      throw Breach("invariant 5: \(name) is deleted, but \(manifest.name) lists it")
    }
    if name.kind == .manifest { expired.insert(name) }
  }

  /// A twin that stops is protected if its mark comes in time.
  private mutating func noteDispute(_ change: SimulatedStore.Change) {
    guard let manifest = current[change.history], case let number = manifest.name.owner,
      change.name.hasPrefix(BucketOwners.dispute(number) + "-"),
      store.now < contested[number] ?? 0, !claims.isSucceeded(number),
      !expired.contains(manifest.name)
    else { return }
    keeps.protect(change.history, at: manifest)
  }

  var remaining: [Manifest] {
    committed.filter { store.objects["\($0.name)"] != nil && !expired.contains($0.name) }
  }

  /// Checks a server that has evicted these entries, and so given up its copy of the `local` ones.
  /// - Parameter damaged: the objects that it knew to be damaged when it prepared that.
  func checkEviction(
    _ indexes: ClosedRange<UInt64>, having local: [Range<UInt64>], by manifest: Manifest?,
    _ client: StoreClient, damaged: [String]
  )
    throws
  {
    guard let manifest, manifest.lastIndex >= indexes.upperBound,
      committed.contains(where: { $0.name == manifest.name })
    else {
      throw Breach("invariant 3: no committed manifest covers the evicted entries \(indexes)")
    }
    for pack in manifest.packs where pack.indexes.overlaps(indexes) {
      guard local.contains(where: { $0.overlaps(pack.indexes.clamped(to: indexes)) }) else {
        continue
      }
      guard client.read.contains("\(pack.name)") else {
        throw Breach("invariant 3: a server evicts \(indexes) without having read \(pack.name)")
      }
      guard !damaged.contains("\(pack.name)") else {
        throw Breach("invariant 3: a server evicts \(indexes), though \(pack.name) is damaged")
      }
    }
  }
}
