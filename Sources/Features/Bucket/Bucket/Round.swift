import ClusterProtocol
import CommitLog
import Maintenance
import Mutants
import Replication
import LogState
import Raft

/// Makes and commits the next manifest, if one is needed: repairs and cleans objects, then packs the new entries.
///
/// Each object is packed as of the newest state, since local files may lack what an earlier one has. The object that reaches
/// its state's last entry ends the round, and that state is the checkpoint. So no object is as of a later entry.
final class Round<D: Disk> {
  /// Whether an interval has passed since the last restore point.
  let isRegular: Bool
  let cleans: Bool
  /// Whether the latest restore point has all changes before the round.
  private(set) var hasSavedAll: Bool = false
  /// To a take-over or a discard, as soon as it is known.
  private(set) var answer: UploadAnswer?
  private let session: Session<D>
  private let draft: Draft<D>
  private let cleaner: Cleaner<D>
  private var newBytes: UInt64 = 0
  /// Set only by a mutant.
  private var firstState: ReplicatedState?

  init(_ session: Session<D>, isRegular: Bool, cleans: Bool) {
    let draft: Draft<D> = Draft(session)
    (self.session, self.isRegular, self.cleans) = (session, isRegular, cleans)
    (self.draft, cleaner) = (draft, Cleaner(draft))
  }

  func begin(for request: UploadRequest?) -> Step<D> {
    if request == .save(isForced: true) { session.needsRestorePoint = true }
    let ownership = Ownership<D>(session: session, takesOver: request == .takeOver) {
      [self] in
      if request == .takeOver { answer = .done }
      guard case .discard(let name) = request else { return try upload() }
      return discard(name)
    }
    guard Mutant.restorePointOfLaterPacks.isOn else { return ownership.check() }
    return .work { [self] basis in
      firstState = basis.state
      return ownership.check()
    }
  }

  private func discard(_ name: String) -> Step<D> {
    session.listKept { [self] in
      guard let point = session.kept.first(where: { $0.point.name == name }) else {
        answer = .refused("no kept restore point has this name: see `distlog-client bucket status`")
        return try upload()
      }
      return .request { [self] in
        try session.store.delete(point.description)
        session.kept.removeAll { $0 == point }
        // Two clusters can have stopped after the same point.
        guard !session.kept.contains(where: { $0.point.name == name }) else { return discard(name) }
        answer = .done
        return try upload()
      }
    }
  }

  private func upload() throws -> Step<D> {
    draft.packs = session.unlisted ?? session.manifest?.packs ?? []
    return try session.announce { [self] in
      try examineSuspects { [self] in try Rehearsal.run(session, then: replaceGivenUp) }
    }
  }

  /// While rehearsals fail, no repair looks at the suspects. But servers must learn which copies not to evict.
  private func examineSuspects(left: Int = 8, then: @escaping Step<D>.Next) throws -> Step<D> {
    guard session.unproven != nil, left > 0, !session.suspects.isEmpty,
      !Mutant.suspectsAwaitRehearsal.isOn,
      let object = draft.packs.first(where: {
        session.suspects.contains($0.name) && session.damaged[$0.name] == nil
      })
    else { return try then() }
    return draft.download(object) { [self] _, isSound in
      if isSound { session.suspects.remove(object.name) }
      return try examineSuspects(left: left - 1, then: then)
    }
  }

  /// A manifest has no gap, so empty objects take the place of lost ones.
  private func replaceGivenUp() throws -> Step<D> {
    guard let first = session.givenUp.first else { return try repair() }
    return .work { [self] basis in
      var (last, count): (UInt64, Int) = (first.upperBound, 1)
      for next in session.givenUp.dropFirst() where next.lowerBound == last + 1 {
        (last, count) = (next.upperBound, count + 1)
      }
      let writer: PackWriter<D> = draft.writer(from: first.lowerBound)
      _ = try writer.add(Pieces(first.lowerBound...last, asOfIndex: basis.index))
      return try draft.upload(writer) { [self, count] in
        session.givenUp.removeFirst(count)
        return try replaceGivenUp()
      }
    }
  }

  private func repair() throws -> Step<D> {
    try ObjectRepair(draft: draft) { [self] in
      try cleans ? cleaner.run(then: sweep) : sweep()
    }.run()
  }

  private func sweep() throws -> Step<D> { try ObjectSweep(draft).run { [self] in .work(decide) } }

  private func decide(_ basis: UploadBasis<D>) throws -> Step<D> {
    // Garbage goes only after a commit, so uploading the new entries again and again would fill the bucket.
    if let overflow = session.overflow, let old = session.manifest {
      guard draft.packs.map(\.name) == old.packs.map(\.name) else {
        return try commit(nil, time: basis.time)
      }
      session.cleaning = cleaner.progress
      throw overflow
    }
    let hasChanges: Bool = basis.state.lacksRestorePoint
    if session.needsRestorePoint || session.isAwaited || isRegular && hasChanges {
      return try pack(basis)
    }
    (session.cleaning, hasSavedAll) = (cleaner.progress, !hasChanges)
    return .done
  }

  private func pack(_ basis: UploadBasis<D>) throws -> Step<D> {
    let (state, time): (ReplicatedState, UInt64) = (firstState ?? basis.state, basis.time)
    let last: UInt64 = state.position.index
    // A failed round may have uploaded all entries.
    guard draft.packs.last?.indexes.upperBound ?? 0 < last else { return finish(state, time: time) }
    let most: UInt64 = session.options.objectBytes
    let writer: PackWriter<D> = draft.writer(from: (draft.packs.last?.indexes.upperBound ?? 0) + 1)
    let maxBytes: Int = min(draft.readBytes(for: writer), Int(most / 4))
    while writer.nextIndex <= last {
      Pacing.rest()
      let pieces: Pieces = try basis.reader.read(
        writer.nextIndex...last, keeping: basis.live, maxBytes: maxBytes)
      // The margin is for the tables.
      if writer.nextIndex > writer.firstIndex,
        writer.rawBytes + UInt64(pieces.bytes.count) > most - most / 128
      {
        break
      }
      try writer.add(through: pieces.indexes.upperBound) { (_) throws(CommitLogError) in pieces }
    }
    let end: UInt64 = writer.nextIndex - 1
    newBytes += writer.rawBytes
    return try draft.upload(writer) { [self] in
      if end == last { return finish(state, time: time) }
      // Servers may have evicted all that the committed manifest covers.
      let mayEnd: Bool = end >= session.state.index
      guard mayEnd, session.isAwaited || newBytes >= session.options.roundBytes else {
        return .work(pack)
      }
      return try commit(nil, time: time)
    }
  }

  private func finish(_ state: ReplicatedState, time: UInt64) -> Step<D> {
    .request { [self] in
      // Records from another server can be as of an entry that this one has not applied.
      let last: UInt64 = state.position.index
      guard isRegular || session.needsRestorePoint,
        firstState != nil || draft.packs.allSatisfy({ $0.asOfIndex <= last })
      else { return try commit(nil, time: time) }
      let bytes: [UInt8] = state.serialized()
      let checkpoint: StoredObject = StoredObject(session.newName(.checkpoint), bytes)
      return session.upload(checkpoint, bytes) { [self] in try commit(checkpoint, time: time) }
    }
  }

  private func commit(_ checkpoint: StoredObject?, time: UInt64) throws -> Step<D> {
    let (name, ids): (ObjectName, LogIdentity) = (
      session.newName(.manifest), session.engine.identity
    )
    let manifest: Manifest = Manifest(
      name: name, time: time, cluster: ids.clusterID, log: ids.logInstanceID,
      history: session.history, packs: draft.packs, checkpoint: checkpoint,
      restorePoint: checkpoint == nil ? ObjectName(session.state.restorePoint) : name)
    var state: BucketState =
      checkpoint == nil
      ? session.state
      : BucketState(restorePoint: name.description, index: manifest.lastIndex, time: time)
    (state.manifest, state.index, state.isOwned) = (name.description, manifest.lastIndex, true)
    let bytes: [UInt8] = manifest.encoded
    guard bytes.count <= Manifest.maxBytes else {
      let overflow: UploadRefusal = UploadRefusal(
        "the manifest would have \(bytes.count) bytes, more than \(Manifest.maxBytes): delete or truncate logs"
      )
      (session.overflow, session.unlisted) = (
        overflow, session.manifest == nil ? session.unlisted : nil
      )
      throw overflow
    }
    // The manifest precedes this check, so a later owner sees it before deleting anything.
    return session.upload(StoredObject(name, bytes), bytes) { [self] in
      session.listOwners { [self] owners in
        guard owners.inForce.contains(name.owner) else {
          throw UploadRefusal("the prefix has a new owner")
        }
        return propose(state, manifest)
      }
    }
  }

  private func propose(_ state: BucketState, _ manifest: Manifest) -> Step<D> {
    .request { [self] in
      if try session.isOvertaken(as: manifest.name.owner) {
        session.owner = nil
        throw UploadRefusal("another leader has written a later restore point")
      }
      return .commit(state, then: { [self] in try committed(manifest) })
    }
  }

  private func committed(_ manifest: Manifest) throws -> Step<D> {
    (session.manifest, session.cleaning) = (manifest, cleaner.progress)
    (session.unlisted, session.overflow) = (nil, nil)
    (session.unproven, session.wastedRounds) = (nil, 0)
    session.cleaning.uploadedBytes += newBytes
    let names: Set<ObjectName> = Set(manifest.packs.map(\.name))
    session.damaged = session.damaged.filter {
      $0.key.kind == .pack ? names.contains($0.key) : !manifest.isRestorePoint
    }
    session.needed = session.needed.filter { names.contains($0.key) }
    session.cleaning.futile = session.cleaning.futile.filter { names.contains($0.key) }
    session.sweep.note(committed: manifest)
    if manifest.isRestorePoint { (session.needsRestorePoint, hasSavedAll) = (false, true) }
    return try session.announce { .done }
  }
}
