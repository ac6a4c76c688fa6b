import ClusterProtocol
import CommitLog
import Replication

/// Finds the objects that an owner can go on from: those of the committed manifest, or what is left of them.
struct Inheritance<D: Disk> {
  /// If all are empty, the local entries are all there is to upload.
  struct Found {
    var manifest: Manifest?
    /// Without a manifest: as `Session.unlisted` and `Session.givenUp`.
    var salvaged: [PackObject]?
    var givenUp: [ClosedRange<UInt64>] = []
  }

  let session: Session<D>
  let takesOver: Bool

  /// - Parameter isOwn: whether the manifest was written under the present owner number, so that nobody else deletes its objects.
  func find(isOwn: Bool, then: @escaping (Found) throws -> Step<D>) -> Step<D> {
    guard let name = session.committed else { return .request { try then(Found()) } }
    func use(_ finding: ObjectFinding, mayTrustPacks: Bool) throws -> Step<D> {
      let manifest: Manifest? = try decode(finding, name, isOwn: isOwn)
      guard manifest == nil, session.engine.evictedThrough > 0 else {
        return try then(Found(manifest: manifest))
      }
      guard mayTrustPacks else { return salvage(name, among: [], isOwn: isOwn, then: then) }
      return session.list(ObjectName.Kind.pack.prefix) {
        salvage(name, among: $0, isOwn: isOwn, then: then)
      }
    }
    return session.inspect(name) { finding in
      if isOwn { return try use(finding, mayTrustPacks: true) }
      return session.listKept {
        session.list(RestoreMarker.prefix) { items in
          let points: [ObjectName] = items.compactMap { RestoreMarker($0.name)?.manifest }
          // Objects expire only after a later restore point.
          return try use(
            hasExpired(name, points) ? .gone("it has expired") : finding,
            mayTrustPacks: points.allSatisfy { $0 <= name })
        }
      }
    }
  }

  /// A delayed upload can bring back a manifest whose objects are deleted. All markers up to it were deleted before, except
  /// the kept ones.
  private func hasExpired(_ name: ObjectName, _ points: [ObjectName]) -> Bool {
    func isKept(_ name: ObjectName) -> Bool { session.kept.contains { $0.keeps(name) } }
    return !isKept(name) && name < points.first { !isKept($0) } ?? name
  }

  /// Nil if the manifest has to be rebuilt.
  private func decode(_ finding: ObjectFinding, _ name: ObjectName, isOwn: Bool) throws -> Manifest?
  {
    var fault: String = finding.fault() ?? "it belongs to another cluster"
    session.damaged[name] = nil
    do throws(CommitLogError) {
      // Names are unique only within a prefix.
      if let bytes = finding.bytes, case let found = try Manifest(decoding: bytes, named: name),
        found.log == session.engine.identity.logInstanceID, found.lastIndex == session.state.index
      {
        return found
      }
    } catch {
      guard !error.isOfLaterVersion else { throw error }
      fault = error.faultOfObject
    }
    if isOwn, let copy = session.engine.manifest, copy.name == name {
      session.needsRestorePoint = true
      return copy
    }
    if case .gone = finding { return nil }
    let canRebuild: Bool = isOwn || session.engine.evictedThrough == 0
    // Damage may have happened on the way, which is no reason to upload everything again.
    if canRebuild, takesOver { return nil }
    if isOwn { session.damaged[name] = fault }
    throw UploadRefusal(
      canRebuild
        ? "\(name): \(fault); if that lasts, `distlog-client bucket take-over --yes` uploads the leader's records again"
        : "\(name): \(fault), and the leader lacks evicted records: let a server lead that has them, or restore from the bucket"
    )
  }

  /// Goes on from the manifest by which this server reads its evicted entries. It has the later entries itself.
  private func salvage(
    _ lost: ObjectName, among items: [ObjectList.Item], isOwn: Bool,
    then: @escaping (Found) throws -> Step<D>
  ) -> Step<D> {
    .work { basis in
      let listed: [String: ObjectList.Item] = Dictionary(items.map { ($0.name, $0) }) { $1 }
      var (sound, missing): ([PackObject], [PackObject]) = ([], [])
      for pack in session.engine.manifest?.packs ?? []
      where pack.indexes.lowerBound <= basis.evicted {
        let fault: String? = pack.stored.fault(listedAs: listed[pack.name.description])
        if fault == nil { sound.append(pack) } else { missing.append(pack) }
      }
      guard (sound + missing).contains(where: { $0.indexes.contains(basis.evicted) }) else {
        throw UploadRefusal("the leader has just fetched its evicted records back: try again")
      }
      let needed: NeededRecords = basis.needed(of: missing)
      // The object that has replaced a missing one would become garbage.
      guard needed.isEmpty else {
        if isOwn { session.damaged[lost] = "it is lost" }
        throw UploadRefusal(
          "the bucket lacks evicted records of \(needed): \(lost) has expired or is lost, and so are objects of the leader's "
            + "earlier manifest. Put them back, let a server lead that has the records, or restore a newer point. To give the "
            + "records up, run `log delete NAME` or `log truncate NAME --before OFFSET`")
      }
      let givenUp: [ClosedRange<UInt64>] = missing.map { $0.indexes.clamped(to: 0...basis.evicted) }
      return .request { try then(Found(salvaged: sound, givenUp: givenUp)) }
    }
  }
}
