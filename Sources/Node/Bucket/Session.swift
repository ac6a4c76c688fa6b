import ClusterProtocol
import CommitLog
import LogGroup
import Raft

/// What the jobs of one term share. While a step runs, only the upload thread uses it.
final class Session<D: Disk> {
  let engine: LogEngine<D>
  let store: any ObjectStore
  let options: UploadOptions
  let term: UInt64
  let history: UInt64
  let mutant: RaftMutant?

  /// The committed one.
  var state: BucketState
  /// The one that `state` names; nil before it is read, and if there is none to go on from.
  var manifest: Manifest?
  /// This history's number, once it is known to own the prefix and `manifest` is read.
  var owner: UInt64?
  var whyNotOwned: String?
  /// Whether the last listing had a dispute of the highest owner.
  private(set) var isDisputed: Bool = false
  /// The owner whose later restore point is known to be another cluster's, and not a later leader's.
  var sharedOwner: UInt64?
  /// The objects of this server's evicted entries, if the committed manifest is lost.
  var salvaged: [PackObject] = []
  /// Set from a manifest that was too large until the next commit.
  var overflow: UploadRefusal?
  /// The latest restore point that is known to have its marker.
  var announced: RestoreMarker?
  /// Whether a restore point is needed even without new entries.
  var needsRestorePoint: Bool = false
  /// Packs that have to be checked.
  var suspects: Set<ObjectName> = []
  var damaged: [ObjectName: String] = [:]
  var cleaning: CleaningProgress = CleaningProgress()
  /// Whether a server waits for a manifest to free space, and whether its disk is low on space.
  var isAwaited: Bool = false
  var isUrgent: Bool = false
  private var counter: UInt64 = 0

  init(
    _ replica: Replica<D>, _ state: BucketState, history: UInt64, _ store: any ObjectStore,
    _ options: UploadOptions
  ) {
    (engine, term, mutant) = (replica.engine, replica.core.hard.term, replica.mutant)
    (self.state, self.history, self.store, self.options) = (state, history, store, options)
  }

  func newName(_ kind: ObjectName.Kind) -> ObjectName {
    counter += 1
    return ObjectName(kind, owner: owner ?? 0, term: term, counter: counter)
  }

  func suspect(_ name: ObjectName) {
    guard name.kind == .pack else { return needsRestorePoint = true }
    if damaged[name] == nil { suspects.insert(name) }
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
  func read(_ name: ObjectName, range: Range<UInt64>? = nil) throws -> [UInt8]? {
    do throws(ObjectStoreError) {
      return try store.get(name.description, range: range)
    } catch {
      guard error.kind == .missing else { throw error }
      return nil
    }
  }

  /// Stores an object, and reads it back: some stores accept bytes that do not match their signature.
  func upload(_ object: StoredObject, _ bytes: [UInt8], then: @escaping Step<D>.Next) -> Step<D> {
    var unsent: [UInt8] = bytes
    return .request { [self] in
      // The answer to an earlier attempt may have been lost.
      _ = try create(object.name.description, unsent)
      // The event loop releases this step, and must not have to unmap an object.
      unsent = []
      if mutant == .uploadsWithoutReadBack, object.name.kind == .pack { return try then() }
      return .request { [self] in
        try object.check(store.get(object.name.description, range: nil))
        return try then()
      }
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

  /// Passes on 0 if there is none.
  func highestOwner(then: @escaping (UInt64) throws -> Step<D>) -> Step<D> {
    list(BucketOwner.prefix) { [self] items in
      if mutant == .bucketIgnoresOwner, let owner { return try then(owner) }
      let highest: UInt64 = items.compactMap { BucketOwner.number($0.name) }.max() ?? 0
      isDisputed = items.contains { $0.name == BucketOwner.dispute(highest) }
      return try then(highest)
    }
  }

  /// Whether this owner has a restore point after the committed manifest. Markers follow commits, so a copy of the cluster's
  /// folders has written it, or else this leader is deposed and can commit nothing.
  func isOvertaken(as owner: UInt64) throws -> Bool {
    var next: ObjectName = ObjectName(.manifest, owner: owner, term: 0, counter: 0)
    if let committed = ObjectName(state.manifest) { next = max(next, committed) }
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
