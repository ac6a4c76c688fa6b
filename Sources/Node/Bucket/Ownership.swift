import ClusterProtocol
import CommitLog
import LogGroup

/// Finds out whether this history owns the prefix, or claims it. Ends the job if it does not.
struct Ownership<D: Disk> {
  let session: Session<D>
  let takesOver: Bool
  /// Runs when the session has its owner number and its manifest.
  let then: Step<D>.Next

  private var committed: ObjectName? { ObjectName(session.state.manifest) }
  private var ids: String {
    "cluster \(session.engine.identity.clusterID) log \(session.engine.identity.logInstanceID)"
  }
  private var claimant: String { "\(ids) history \(session.history) " }
  /// The content of a new owner object. The manifest tells this cluster from one that runs on a copy of its folders.
  private var claim: String { withChecksum(claimant + "after \(committed?.description ?? "none")") }

  private func withChecksum(_ line: String) -> String {
    "\(line)\n\(CRC32C.checksum(Array(line.utf8)))\n"
  }

  func check() -> Step<D> {
    session.highestOwner { highest in
      let endsDispute: Bool = takesOver && session.isDisputed
      if highest == session.owner, !endsDispute { return try confirm(highest) }
      (session.owner, session.manifest) = (nil, nil)
      if endsDispute { return takeOver(after: highest) }
      if highest > 0 { return identify(highest, mayClaim: takesOver) }
      if takesOver { return takeOver(after: 0) }
      if let committed {
        return disown("the prefix has no owner, but should have \(committed): check bucket.url")
      }
      return .request {
        let items: [ObjectList.Item] = try session.store.list("", after: nil).items
        // `distlogd check` writes such objects.
        guard let item = items.first(where: { !$0.name.hasPrefix("check-") }) else {
          return create(1)
        }
        return disown("the prefix is not empty: it has \(item.name.debugDescription)")
      }
    }
  }

  /// An idle cluster, too, has to notice a copy before its manifest expires.
  private func confirm(_ number: UInt64) throws -> Step<D> {
    if takesOver { return try then() }
    return .request {
      guard try session.isOvertaken(as: number) else { return try then() }
      (session.owner, session.manifest) = (nil, nil)
      return identify(number, mayClaim: false)
    }
  }

  private func identify(_ number: UInt64, mayClaim: Bool) -> Step<D> {
    .request {
      let name: String = BucketOwner.name(number)
      let text: String = String(decoding: try session.store.get(name, range: nil), as: UTF8.self)
      // Servers that were upgraded from version 1.0 may differ in the id of their history.
      let isKnown: Bool = session.state.isOwned && committed?.owner == number && text.hasPrefix(ids)
      let own: String = committed?.owner == number ? claimant : claim
      if isKnown || text.hasPrefix(own) && number >= committed?.owner ?? 0 {
        return resume(as: number, isKnown: isKnown, mayClaim: mayClaim)
      }
      if mayClaim { return takeOver(after: number) }
      let line: String = String(text.prefix(256).prefix(while: { $0 != "\n" }))
      guard text.hasPrefix(withChecksum(line)) else {
        throw UploadRefusal(
          "\(name) is damaged; if that lasts, and no other cluster uses the prefix, take it over")
      }
      return disown("\(name) names another owner: \(line.debugDescription)")
    }
  }

  /// A copy of the data folders has the same claim. Two owners would delete each other's objects.
  private func resume(as number: UInt64, isKnown: Bool, mayClaim: Bool) -> Step<D> {
    .request {
      guard try session.isOvertaken(as: number) else {
        return isKnown ? open(as: number) : probe(number)
      }
      if mayClaim { return takeOver(after: number) }
      return disown(
        "the prefix has a later restore point than this cluster: it runs on a copy of data folders, or another one does",
        next: dispute(number))
    }
  }

  /// Keeps the other cluster from deleting objects: nothing shows which of the two is the copy.
  private func dispute(_ number: UInt64) -> Step<D> {
    guard committed?.owner == number, !session.isDisputed else { return .done }
    let mark: Step<D>.Next = {
      session.sharedOwner = number
      _ = try session.create(BucketOwner.dispute(number), Array(claim.utf8))
      return .done
    }
    // With a read-only key, the attempts never end, and must not cost an entry each.
    if session.sharedOwner == number { return .request(mark) }
    // A deposed leader is overtaken, too.
    return .confirmLeadership(after: nil, then: mark)
  }

  /// Followers stop evicting with this entry.
  private func disown(_ why: String, next: Step<D> = .done) -> Step<D> {
    session.whyNotOwned = why
    var state: BucketState = session.state
    state.isOwned = false
    return session.state.isOwned ? .commit(state, then: { next }) : next
  }

  /// A take-over that cannot succeed leaves the owner alone.
  private func takeOver(after highest: UInt64) -> Step<D> {
    fetchManifest(isOwn: false) { (bytes: [UInt8]?) throws -> Step<D> in
      _ = try decodeManifest(bytes, isOwn: false)
      return create(max(highest, committed?.owner ?? 0) + 1)
    }
  }

  private func create(_ number: UInt64) -> Step<D> {
    .request {
      _ = try session.create(BucketOwner.name(number), Array(claim.utf8))
      return identify(number, mayClaim: false)
    }
  }

  /// Tries to overwrite the claim with one that means the same.
  private func probe(_ number: UInt64) -> Step<D> {
    .request {
      let other: String = claim + "\(session.term)-\(session.newName(.manifest).counter)\n"
      guard try !session.create(BucketOwner.name(number), Array(other.utf8)) else {
        throw UploadRefusal(
          "the store ignores If-None-Match, so two clusters could own the prefix: use another store"
        )
      }
      return open(as: number)
    }
  }

  /// If the manifest has not expired after the claim, the owner before deletes none of its objects: see `Garbage`.
  private func open(as number: UInt64) -> Step<D> {
    let isOwn: Bool = committed?.owner == number
    session.whyNotOwned = nil
    return fetchManifest(isOwn: isOwn) { (bytes: [UInt8]?) throws -> Step<D> in
      session.manifest = try decodeManifest(bytes, isOwn: isOwn)
      session.salvaged = []
      guard session.manifest == nil, let lost = committed, session.engine.evictedThrough > 0 else {
        return try proceed(as: number)
      }
      return salvage(lost, as: number)
    }
  }

  /// Goes on from the earlier manifest by which this server reads its evicted entries. It has the later entries itself.
  private func salvage(_ lost: ObjectName, as number: UInt64) -> Step<D> {
    let evicted: UInt64 = session.engine.evictedThrough
    let packs: [PackObject] =
      session.engine.manifest?.packs.filter { $0.indexes.lowerBound <= evicted } ?? []
    return session.list(ObjectName.Kind.pack.prefix) { items in
      let names: Set<String> = Set(items.map(\.name))
      // The object that has replaced a missing one would become garbage.
      if let missing = packs.first(where: { !names.contains($0.name.description) }) {
        session.damaged[lost] = "the object is lost"
        throw UploadRefusal(
          "\(lost) is lost, and so is \(missing.name) of the leader's earlier manifest: let another server lead, or restore from the bucket"
        )
      }
      session.salvaged = packs
      return try proceed(as: number)
    }
  }

  private func proceed(as number: UInt64) throws -> Step<D> {
    session.owner = number
    if !session.state.isOwned || session.manifest?.name.owner != number {
      session.needsRestorePoint = true
    }
    return try then()
  }

  /// Passes on the committed manifest, or nil if it is missing or has expired.
  private func fetchManifest(isOwn: Bool, then: @escaping ([UInt8]?) throws -> Step<D>) -> Step<D> {
    .request {
      guard let name = committed, let bytes = try session.read(name) else { return try then(nil) }
      if isOwn { return try then(bytes) }
      // A delayed upload can bring back a manifest whose objects are deleted. All markers up to it were deleted before.
      return .request {
        let page: ObjectList = try session.store.list(RestoreMarker.prefix, after: nil)
        let oldest: ObjectName? = page.items.compactMap { RestoreMarker($0.name)?.manifest }.min()
        return try then(name < oldest ?? name ? nil : bytes)
      }
    }
  }

  /// Nil if all local entries have to be uploaded.
  private func decodeManifest(_ bytes: [UInt8]?, isOwn: Bool) throws -> Manifest? {
    guard let name = committed else { return nil }
    var fault: String = "\(name) has expired or is lost"
    session.damaged[name] = nil
    do throws(CommitLogError) {
      if let bytes {
        let found: Manifest = try Manifest(decoding: bytes, named: name)
        if found.log == session.engine.identity.logInstanceID,
          found.lastIndex == session.state.index
        {
          return found
        }
        // Names are unique only within a prefix.
        fault = "\(name) belongs to another cluster"
      }
    } catch {
      guard !error.isOfLaterVersion else { throw error }
      fault = error.description
    }
    if isOwn, let copy = session.engine.manifest, copy.name == name {
      session.needsRestorePoint = true
      return copy
    }
    let canRebuild: Bool = isOwn || session.engine.evictedThrough == 0
    // Damage may have happened on the way, which is no reason to upload everything again.
    if canRebuild, bytes == nil || takesOver { return nil }
    if isOwn { session.damaged[name] = fault }
    throw UploadRefusal(
      canRebuild
        ? "\(fault); if that lasts, `distlog-client bucket take-over --yes` uploads the leader's records again"
        : "\(fault), and the leader lacks evicted records: let a server lead that has them, or restore from the bucket"
    )
  }
}
