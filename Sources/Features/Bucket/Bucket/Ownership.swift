import ClusterProtocol
import CommitLog
import Maintenance
import Mutants
import Replication

/// Finds out whether this history owns the prefix, or claims it. Ends the job if it does not.
struct Ownership<D: Disk> {
  let session: Session<D>
  let takesOver: Bool
  /// Runs when the session has its owner number and its manifest.
  let then: Step<D>.Next

  private var committed: ObjectName? { session.committed }
  private var inheritance: Inheritance<D> { Inheritance(session: session, takesOver: takesOver) }
  private var ids: String {
    "cluster \(session.engine.identity.clusterID) log \(session.engine.identity.logInstanceID)"
  }
  private var claimant: String { "\(ids) history \(session.history) " }
  /// The content of a new owner object. The manifest tells this cluster from one that runs on a copy of its folders, and the
  /// site does so while both have the same manifest.
  private var claim: String { claim(withSite: session.hasMoved) }

  private func claim(withSite: Bool) -> String {
    let site: String = withSite ? "at \(session.site) " : ""
    return BucketOwners.withChecksum(claimant + site + "after \(committed?.description ?? "none")")
  }

  func check() -> Step<D> {
    // This needs no store. It stops eviction, and tells a later leader of the move if the state has no notes.
    if session.hasMoved, session.state.isOwned {
      var state: BucketState = session.state
      state.isOwned = false
      return .commit(state, then: check)
    }
    return session.listOwners { owners in
      let endsDispute: Bool = takesOver && owners.isDisputed
      if let own = session.owner, owners.inForce.contains(own), !endsDispute {
        return try confirm(own)
      }
      (session.owner, session.manifest) = (nil, nil)
      if endsDispute { return takeOver() }
      if owners.highest > 0 { return identify(owners.inForce, mayClaim: takesOver) }
      if takesOver { return takeOver() }
      if let committed { return disown("the prefix has no owner, but should have \(committed)") }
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
    .request {
      guard try session.isOvertaken(as: number) else { return try then() }
      (session.owner, session.manifest) = (nil, nil)
      return identify([number], mayClaim: takesOver)
    }
  }

  /// Looks for this history's claim among `numbers`, from the highest down.
  private func identify(_ numbers: ArraySlice<UInt64>, mayClaim: Bool) -> Step<D> {
    .request {
      let number: UInt64 = numbers.last ?? 0
      let name: String = BucketOwners.claim(number)
      let bytes: [UInt8] = try session.store.get(name, range: nil)
      let text = String(decoding: bytes, as: UTF8.self)
      if let doubted = session.unnotedOwner, text.hasPrefix(claim(withSite: true)) {
        session.doubtedOwner = doubted
      }
      // Servers that were upgraded from version 1.0 may differ in the id of their history.
      let isKnown: Bool = session.state.isOwned && committed?.owner == number && text.hasPrefix(ids)
      if isKnown || isOwn(text, number) {
        return resume(as: number, isKnown: isKnown, mayClaim: mayClaim)
      }
      if mayClaim { return takeOver() }
      guard let line = BucketOwners.line(of: bytes) else {
        throw UploadRefusal(
          "\(name) is damaged; if that lasts, and no other cluster uses the prefix, take it over")
      }
      if numbers.count > 1 { return identify(numbers.dropLast(), mayClaim: false) }
      return disown(
        "\(name) names another owner: \(line.debugDescription)",
        advice: text.hasPrefix(claimant) ? Exclusion.stopCopy : nil)
    }
  }

  private func isOwn(_ text: String, _ number: UInt64) -> Bool {
    guard committed?.owner != number else { return text.hasPrefix(claimant) }
    // A copy may have marked a number as shared while this cluster has claimed it for a take-over.
    return text.hasPrefix(claim) && number > committed?.owner ?? 0
      && (session.hasMoved || !session.owners.isShared(number))
  }

  /// A copy of the data folders has the same claim. Two owners would delete each other's objects.
  private func resume(as number: UInt64, isKnown: Bool, mayClaim: Bool) -> Step<D> {
    .request {
      let isOvertaken: Bool = try session.isOvertaken(as: number)
      if !isOvertaken, session.unnotedOwner == number {
        session.doubtedOwner = number
      }
      guard isOvertaken || session.hasMoved && committed?.owner == number else {
        return isKnown ? open(as: number) : probe(number)
      }
      if mayClaim { return takeOver() }
      if session.hasMoved { return confirmed(for: number, then: share) }
      let why: String =
        "the prefix has a later restore point than this cluster: it runs on a copy of data folders, or another one does"
      return disown(why, advice: Exclusion.chooseCopy, next: dispute(number))
    }
  }

  /// A deposed leader is overtaken, too.
  private func confirmed(for number: UInt64, then: @escaping Step<D>.Next) -> Step<D> {
    // With a read-only key, the attempts never end, and must not cost an entry each.
    guard session.confirmedOwner != number else { return .request(then) }
    return .confirmLeadership(after: nil) {
      session.confirmedOwner = number
      return try then()
    }
  }

  /// Keeps the other cluster from deleting objects: nothing shows which of the two is the copy. The mark names this one's
  /// manifest, for a take-over to keep.
  private func dispute(_ number: UInt64) -> Step<D> {
    let (first, bytes): (String, [UInt8]) = (BucketOwners.dispute(number), Array(claim.utf8))
    let own: String = "\(first)-\(CRC32C.checksum(bytes))"
    guard committed?.owner == number, !session.owners.disputes.contains(where: { $0.name == own })
    else { return .done }
    return confirmed(for: number) {
      _ = try session.create(first, bytes)
      return .request {
        _ = try session.create(own, bytes)
        return .done
      }
    }
  }

  /// Goes on under a number of its own, beside the cluster of which this one may be a copy.
  private func share() throws -> Step<D> {
    let number: UInt64 = session.owners.highest + 1
    do {
      _ = try session.create(BucketOwners.sharing(number), [])
    } catch let error as ObjectStoreError where error.kind == .denied {
      return disown(
        "all voters have new addresses, and cannot mark the prefix as disputed: \(error)",
        advice: Exclusion.allowWrites)
    }
    return .request {
      // For servers of version 1.2.
      _ = try session.create(BucketOwners.dispute(number), [])
      return create(number)
    }
  }

  /// Followers stop evicting with this entry.
  private func disown(_ why: String, advice: String? = nil, next: Step<D> = .done) -> Step<D> {
    let isNew: Bool = committed == nil && session.history == 0
    var exclusion = Exclusion(
      why: why, advice: advice ?? (isNew ? Exclusion.restore : Exclusion.takeOver))
    if let number = committed?.owner, !session.owners.claims.contains(number) {
      exclusion = Exclusion(
        why: why, advice: Exclusion.uploadAgain, lostClaim: BucketOwners.claim(number))
    }
    (session.exclusion, session.damaged, session.suspects) = (exclusion, [:], [])
    var state: BucketState = session.state
    state.isOwned = false
    return session.state.isOwned ? .commit(state, then: { next }) : next
  }

  /// A take-over that cannot succeed leaves the owner alone.
  private func takeOver() -> Step<D> {
    inheritance.find(isOwn: false) { _ in
      // Claims can be lost, and a name must not be used again.
      session.listPoints { markers, manifests in
        let used: [ObjectName?] = [committed, markers.last?.manifest, manifests.last]
        return create(used.reduce(session.owners.last) { max($0, $1?.owner ?? 0) } + 1)
      }
    }
  }

  private func create(_ number: UInt64) -> Step<D> {
    .request {
      _ = try session.create(BucketOwners.claim(number), Array(claim.utf8))
      return session.listOwners { owners in
        identify(owners.highest < number ? [number] : owners.inForce, mayClaim: false)
      }
    }
  }

  /// Tries to overwrite the claim with one that means the same.
  private func probe(_ number: UInt64) -> Step<D> {
    .request {
      let other: String = claim + "\(session.term)-\(session.newName(.manifest).counter)\n"
      guard try !session.create(BucketOwners.claim(number), Array(other.utf8)) else {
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
    session.exclusion = nil
    session.sweep.status = BucketSweep()
    return inheritance.find(isOwn: isOwn) { found in
      // Salvaged objects can be from before a sweep. This entry has it look at the bucket again.
      if found.salvaged != nil, session.sweep.isOpen, session.state.isOwned {
        var state: BucketState = session.state
        state.isOwned = false
        return .commit(state, then: { open(as: number) })
      }
      let proceed: Step<D>.Next = {
        (session.owner, session.manifest) = (number, found.manifest)
        (session.unlisted, session.givenUp) = (found.salvaged, found.givenUp)
        let listed = Set<ObjectName>((found.manifest?.packs ?? []).map(\.name))
        session.damaged = session.damaged.filter { listed.contains($0.key) }
        if !session.state.isOwned || session.ownManifest == nil { session.needsRestorePoint = true }
        return try then()
      }
      guard !isOwn, !session.owners.isShared(number), !Mutant.takeOverKeepsNothing.isOn
      else { return try proceed() }
      return Displacement(session: session, owner: number, continued: found.manifest?.name)
        .keepPoints(then: proceed)
    }
  }
}
