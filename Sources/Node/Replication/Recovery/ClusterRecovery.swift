package import ClusterProtocol
import LogState
import Maintenance
package import Raft
package import CommitLog
import Protobuf

/// Makes one server a new cluster, after most voters of the old one are lost for good. Only for operators (rule 43).
///
/// The server's log is kept as it is: its entries count as committed, even if no other server had them. Acknowledged
/// entries that only the lost servers had are gone. The new cluster has a new id, so that it and the remaining old
/// servers reject each other.
package final class ClusterRecovery<D: Disk> {
  private let replica: Replica<D>
  private let folder: ClusterFolder<D>
  private let state: BootstrapState
  /// The term that begins a new history. Higher than any in which this server has voted.
  private let term: UInt64

  /// Opens the data folder `path`, which must belong to a cluster member.
  package init(_ path: String, disk: D, options: CommitLog.Options) throws(CommitLogError) {
    var settings = Replica<D>.Settings()
    settings.log = options
    guard let state = try BootstrapFile(in: path, disk: disk).read(), state.phase == .member else {
      throw .notADataFolder(folder: path, why: "it does not belong to a cluster member")
    }
    folder = ClusterFolder(path, disk: disk, options: options)
    self.state = state
    replica = try Replica(
      path, disk: disk, settings: settings, initialMembers: state.initialCluster?.members ?? [],
      isNew: false,
      random: SeededRandom(seed: 1), at: .zero)
    term = Histories.jump(from: replica.core.hard.term, options)
  }

  package var clusterID: String { "\(replica.engine.identity.clusterID)" }
  /// The cluster's members according to this server's log.
  package var members: [Member] { replica.latest.members }
  package var own: Member? { members.first { $0.id == replica.id } }
  private var isOnlyMember: Bool { members.map(\.id) == [replica.id] }
  /// Whether there are other members, or a repair may have cut off the entries that added them.
  package var isNeeded: Bool {
    !isOnlyMember || (folder.hasUnfinishedRepair && !folder.wasAlwaysOnlyMember)
  }
  package var offsets: Range<UInt64> { replica.engine.offsets }
  /// The offset after the last record that is known to be committed.
  package var committedEnd: UInt64 { replica.committedEnd }

  /// This server's last log entry. Of the remaining servers, recover the one whose last entry is the latest: it has
  /// every committed entry that any of them has (paper 5.4.1), unless its older records are damaged or missing.
  package var lastEntry: LogPosition { replica.latest.position }

  package var hasBucket: Bool { !replica.latest.bucket.manifest.isEmpty }
  /// The last entry whose records are only in the bucket; 0 if there is none.
  package var lastEvicted: UInt64 {
    min(replica.engine.evictedThrough, replica.engine.firstIndex - 1)
  }

  /// Why no new history can begin with this log; nil if one can. Objects never change, so unlike local packs they cannot be
  /// made to fit a log that lacks the entry which has named their manifest.
  package var refusal: CommitLogError? {
    guard lastEvicted > 0, let adopted = replica.engine.manifest else { return nil }
    let named: BucketState = replica.latest.bucket
    if let name = ObjectName(named.manifest), name >= adopted.name,
      named.index >= adopted.lastIndex,
      adopted.packs.allSatisfy({ $0.asOfIndex <= lastEntry.index })
    {
      return nil
    }
    return .notADataFolder(
      folder: folder.path,
      why:
        "it has evicted records by an entry that its log lacks; use another server, or `distlogd restore --from-bucket`"
    )
  }

  /// Finds the deletions that `run` repeats. Reads from the bucket only if the local packs may be ahead of the log.
  package func missedDeletions() throws(CommitLogError) -> [MissedDeletion] {
    if let refusal { throw refusal }
    var search = HoleSearch(replica.engine, replica.latest)
    return try search.run(
      after: lastEvicted, readsBucket: !hasReadablePacks || folder.hasUnfinishedRepair)
  }

  /// Readable packs lack only what committed entries of this log have deleted.
  private var hasReadablePacks: Bool { (try? replica.engine.checkPacksReadable()) != nil }

  /// Makes this server the only member of a new cluster, and returns the new cluster id; durable on return.
  ///
  /// If a crash interrupts this, the server may have the new id but the old members. Then it cannot lead, and the other
  /// servers reject it, until this method is run again.
  package func run() throws(CommitLogError) -> String {
    let deletions = try missedDeletions()
    // From here on the packs are readable, but a second attempt has to read from the bucket again.
    if lastEvicted > 0, !deletions.isEmpty { try folder.noteRepairBegun() }
    try endDoubt()
    let cluster = UniqueID.random()
    try replica.engine.writeIdentity(of: cluster)
    var state = state
    state.initialCluster?.clusterID = "\(cluster)"
    try folder.file.write(state)
    try becomeOnlyMember(after: deletions)
    try folder.beginAsOnlyMember()
    try folder.noteRepairFinished()
    return "\(cluster)"
  }

  /// The last step of `verify --repair` if no recovery `isNeeded`. The repair may have cut off truncations that packs have
  /// already applied. Appends them again, and returns them.
  package func finishRepair() throws(CommitLogError) -> [MissedDeletion] {
    precondition(!isNeeded, "only a recovery finishes this repair")
    let deletions = try missedDeletions()
    try beginHistory()
    if !deletions.isEmpty { try becomeOnlyMember(after: deletions) }
    try folder.noteRepairFinished()
    return deletions
  }

  /// Every leader that this server votes for from now on begins a new history (rule 49).
  private func beginHistory() throws(CommitLogError) {
    let state = HardState(term: term, vote: replica.id)
    if case .failed(let error) = replica.disk.perform(.save(state)) { throw error }
  }

  private func becomeOnlyMember(after deletions: [MissedDeletion]) throws(CommitLogError) {
    let engine = replica.engine
    let member = own?.asVoter ?? Member(replica.id, name: "", address: "", isLearner: false)
    var tail = engine.tail
    let batch = FrameBatch(capacity: 4096)
    func append(_ kind: FrameKind, _ body: some ProtobufMessage) {
      batch.append(
        kind, body.serialized(), behind: tail, term: term, clock: replica.settings.log.clock())
      (tail.nextIndex, tail.lastLogTime) = (tail.nextIndex + 1, batch.last.logTime)
    }
    if replica.latest.featureLevel < FeatureLevel.compaction,
      deletions.contains(where: { !$0.removed.isEmpty })
    {
      append(.level, LevelEntry(FeatureLevel.compaction))
    }
    for missed in deletions {
      if missed.log == 0 {
        append(.logStart, LogStart(offset: missed.start, index: 0, cause: .request))
      } else {
        for change in missed.changes { append(.logs, LogChanges([change])) }
      }
    }
    // Last, so that the server does not lead before the deletions are in its log.
    append(.configuration, MembersEntry([member]))
    if let error = engine.write([batch]).error { throw error }
    try engine.confirmTail()
  }

  /// The acknowledged records that this server may have lost, and because of which it does not vote; nil if none.
  package var loss: TailLoss? { replica.core.isInDoubt ? replica.loss : nil }

  /// Lets the server vote again although its log may lack acknowledged records (rule 32); durable on return.
  ///
  /// - Returns: lost deletions that the packs have applied already. The server has its next leader repeat them.
  @discardableResult
  package func acceptLoss() throws(CommitLogError) -> [MissedDeletion] {
    if let refusal { throw refusal }
    let deletions: [MissedDeletion] = hasReadablePacks ? [] : try missedDeletions()
    if !deletions.isEmpty { try MissedDeletionsFile(replica.engine).save(deletions) }
    try endDoubt()
    return deletions
  }

  private func endDoubt() throws(CommitLogError) {
    try beginHistory()
    try replica.engine.acceptPacks()
    try replica.engine.checkpoints.remove(from: replica.engine.tail.nextIndex)
    if case .failed(let error) = replica.disk.perform(.confirmTail) { throw error }
  }

  package func close() throws(CommitLogError) { try replica.engine.close() }
}
