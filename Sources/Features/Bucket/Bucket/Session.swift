import ClusterProtocol
import CommitLog
import Maintenance
import Mutants
import Replication
import Raft

/// What the jobs of one term share. While a step runs, only the upload thread uses it.
final class Session<D: Disk> {
  private static var sampleBytes: Int { 4 << 10 }

  let engine: LogEngine<D>
  let store: any ObjectStore
  let options: UploadOptions
  let term: UInt64
  let history: UInt64

  /// The owner number with which this cluster was found to run at new addresses.
  let movedOwner: UInt64?
  /// The number that a state without notes has disowned. If its claim is this history's, an earlier leader may have done that
  /// after a move, and it becomes `doubtedOwner`.
  let unnotedOwner: UInt64?
  var doubtedOwner: UInt64?
  /// A checksum of the voters' present addresses.
  let site: UInt32

  /// The committed one, without its notes.
  var state: BucketState
  /// The one that `state` names; nil before it is read, and if there is none to go on from.
  var manifest: Manifest?
  /// This history's number, once it is known to own the prefix and `manifest` is read.
  var owner: UInt64?
  var exclusion: Exclusion?
  /// As of the last listing.
  private(set) var owners: BucketOwners = .init([])
  var kept: [KeptPoint] = []
  /// The owner number for which this server has proven that it leads, after it has noticed a copy.
  var confirmedOwner: UInt64?
  /// What the next round begins with instead of `manifest`: the objects that a failed round has uploaded, or those of this
  /// server's evicted entries if the committed manifest is lost.
  var unlisted: [PackObject]?
  /// In the second case, the evicted entries whose objects are lost, and which have no live records.
  var givenUp: [ClosedRange<UInt64>] = []
  /// The kind of the last upload, until its round has succeeded or a `Rehearsal` has.
  var unproven: ObjectName.Kind?
  /// How many rounds in a row have failed after an upload.
  var wastedRounds: Int = 0
  /// Set from a manifest that was too large until the next commit.
  var overflow: UploadRefusal?
  /// The latest restore point that is known to have its marker.
  var announced: RestoreMarker?
  /// Whether a restore point is needed even without new entries.
  var needsRestorePoint: Bool = false
  /// Packs that have to be checked.
  var suspects: Set<ObjectName> = []
  var damaged: [ObjectName: String] = [:]
  /// For those that could not be rewritten, what has to be given up for that.
  var needed: [ObjectName: NeededRecords] = [:]
  /// The suspects that are known to be damaged, and need not be read again.
  var condemned: Set<ObjectName> = []
  var cleaning: CleaningProgress = CleaningProgress()
  var sweep: SweepProgress = SweepProgress()
  /// Whether a server waits for a manifest to free space, and whether its disk is low on space.
  var isAwaited: Bool = false
  var isUrgent: Bool = false
  private var counter: UInt64 = 0

  init(
    _ replica: Replica<D>, _ state: BucketState, history: UInt64, _ store: any ObjectStore,
    _ options: UploadOptions, addresses: [String], hasMoved: Bool
  ) {
    (engine, term) = (replica.engine, replica.core.hard.term)
    (self.state, self.history, self.store, self.options) = (
      state.withoutNotes, history, store, options
    )
    movedOwner = hasMoved ? ObjectName(state.manifest)?.owner : nil
    unnotedOwner =
      state.notes.voters.isEmpty && !state.isOwned ? ObjectName(state.manifest)?.owner : nil
    site =
      Mutant.copiesShareClaim.isOn
      ? 0 : CRC32C.checksum(Array(addresses.joined(separator: " ").utf8))
    for name in state.notes.damaged.compactMap({ ObjectName($0) }) {
      damaged[name] = "an earlier leader has found that"
      suspects.insert(name)
    }
  }

  var committed: ObjectName? { ObjectName(state.manifest) }
  /// Whether this cluster may be a copy, and has committed no manifest under a number of its own.
  var hasMoved: Bool { committed.map { $0.owner == movedOwner ?? doubtedOwner } ?? false }
  /// The committed manifest, once this history has written it under its present number.
  var ownManifest: Manifest? { manifest?.name.owner == owner ? manifest : nil }

  func newName(_ kind: ObjectName.Kind) -> ObjectName {
    counter += 1
    return ObjectName(kind, owner: owner ?? 0, term: term, counter: counter)
  }

  func suspect(_ name: ObjectName) {
    guard name.kind == .pack else { return needsRestorePoint = true }
    if damaged[name] == nil { suspects.insert(name) }
  }

  /// Makes the damaged objects suspects again.
  /// - Parameter reading: whether to look if they have been put back, or what is sound in them.
  func retryRepairs(reading: Bool) {
    let packs = Set<ObjectName>(damaged.keys.filter { $0.kind == .pack })
    condemned = reading ? [] : condemned.union(packs.subtracting(suspects))
    suspects.formUnion(packs)
  }

  /// Notes an object with which a restore would fail, so that the next round replaces it.
  func note(_ fault: String, of name: ObjectName) {
    suspect(name)
    damaged[name] = fault
  }

  /// Returns false if the object exists.
  func create(_ name: String, _ bytes: [UInt8]) throws -> Bool {
    do throws(ObjectStoreError) {
      try store.put(name, bytes)
      return true
    } catch {
      guard error.kind == .exists else { throw error }
      return false
    }
  }

  /// Nil if the object is missing.
  func read(_ name: ObjectName) throws -> [UInt8]? {
    do throws(ObjectStoreError) {
      return try store.get(name.description, range: nil)
    } catch {
      guard error.kind == .missing else { throw error }
      return nil
    }
  }

  /// Reads an object, and tells its faults from those of the store. Only the latter are thrown.
  func inspect(
    _ name: ObjectName, range: Range<UInt64>? = nil,
    then: @escaping (ObjectFinding) throws -> Step<D>
  ) -> Step<D> {
    .request { [self] in
      let bytes: [UInt8]
      do throws(ObjectStoreError) { bytes = try store.get(name.description, range: range) } catch {
        guard error.kind == .denied else { return try then(ObjectFinding(error)) }
        return .request { [self] in
          // This fails too if the key is wrong.
          _ = try store.list(name.description, after: nil)
          return try then(ObjectFinding(error))
        }
      }
      return try then(.bytes(bytes))
    }
  }

  /// Stores an object, and reads it back, since a key may write what it cannot read. It reads all of it unless the store is
  /// known to compare checksums: some accept bytes that do not match their signature.
  func upload(_ object: StoredObject, _ bytes: [UInt8], then: @escaping Step<D>.Next) -> Step<D> {
    var unsent: [UInt8] = bytes
    return .request { [self] in
      let isVerified: Bool = try store.verifiesUploads()
      unproven = object.name.kind
      // The answer to an earlier attempt may have been lost.
      let isNew: Bool = try create(object.name.description, unsent)
      let sample: [UInt8]? = isNew && isVerified ? Array(unsent.suffix(Self.sampleBytes)) : nil
      // The event loop releases this step, and must not have to unmap an object.
      unsent = []
      if Mutant.uploadsWithoutReadBack.isOn, object.name.kind == .pack { return try then() }
      return .request { [self] in
        try readBack(object, end: sample)
        return try then()
      }
    }
  }

  private func readBack(_ object: StoredObject, end sample: [UInt8]?) throws {
    let name: String = object.name.description
    guard let sample else { return try object.check(store.get(name, range: nil)) }
    guard try store.get(name, range: object.size - UInt64(sample.count)..<object.size) == sample
    else {
      throw CommitLogError.remote(
        object: name, isLost: false,
        why: "it is damaged: the store returns other bytes than it has taken")
    }
  }

  func list(
    _ prefix: String, after earlier: [ObjectList.Item] = [],
    then: @escaping ([ObjectList.Item]) throws -> Step<D>
  ) -> Step<D> {
    .request { [self] in
      let page: ObjectList = try store.list(prefix, after: earlier.last?.name)
      let items: [ObjectList.Item] = earlier + page.items
      guard page.hasMore, !page.items.isEmpty else { return try then(items) }
      return list(prefix, after: items, then: then)
    }
  }

  func listOwners(then: @escaping (BucketOwners) throws -> Step<D>) -> Step<D> {
    list(BucketOwners.prefix) { [self] items in
      owners = BucketOwners(items.map(\.name))
      if Mutant.bucketIgnoresOwner.isOn, let owner {
        owners = BucketOwners([BucketOwners.claim(owner)])
      }
      return try then(owners)
    }
  }

  /// Passes on the restore points and the manifests, both in order.
  func listPoints(then: @escaping ([RestoreMarker], [ObjectName]) throws -> Step<D>) -> Step<D> {
    list(RestoreMarker.prefix) { [self] markers in
      list(ObjectName.Kind.manifest.prefix) { manifests in
        try then(
          markers.compactMap { RestoreMarker($0.name) },
          manifests.compactMap { ObjectName($0.name) })
      }
    }
  }

  /// Updates `kept`.
  func listKept(then: @escaping Step<D>.Next) -> Step<D> {
    list(KeptPoint.prefix) { [self] items in
      kept = items.compactMap { KeptPoint($0.name) }
      return try then()
    }
  }

  /// Whether this owner has a restore point after the committed manifest. Markers follow commits, so a copy of the cluster's
  /// folders has written it, or else this leader is deposed and can commit nothing.
  func isOvertaken(as owner: UInt64) throws -> Bool {
    var next: ObjectName = ObjectName(.manifest, owner: owner, term: 0, counter: 0)
    if let committed { next = max(next, committed) }
    next.counter += 1
    let page: ObjectList = try store.list(RestoreMarker.prefix, after: RestoreMarker.stem(of: next))
    return page.items.contains { (item: ObjectList.Item) -> Bool in
      guard let name = RestoreMarker(item.name)?.manifest else { return false }
      return name.owner == owner && name >= next
    }
  }

  /// Writes the marker of the latest restore point, unless it is there. The leader before may not have got to it.
  func announce(then: @escaping Step<D>.Next) throws -> Step<D> {
    guard let marker = RestoreMarker(latestOf: state), marker != announced,
      marker.manifest.owner == owner
    else { return try then() }
    return list(marker.description) { [self] found in
      .request { [self] in
        if found.isEmpty { _ = try create(marker.description, Array("\(marker.manifest)\n".utf8)) }
        announced = marker
        return try then()
      }
    }
  }
}
