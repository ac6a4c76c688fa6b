package import ClusterProtocol
import LogState
import Maintenance
package import Raft
package import CommitLog
import Protobuf

/// Prepares a data folder for a cluster member. A step that a crash interrupts is repeated at the next start.
package struct ClusterFolder<D: Disk> {
  let path: String
  private let disk: D
  private let options: CommitLog.Options
  /// The file that records the folder's progress in joining or forming a cluster.
  package let file: BootstrapFile<D>

  package init(_ path: String, disk: D, options: CommitLog.Options) {
    self.path = path
    self.disk = disk
    var options = options
    options.acknowledgesOnWrite = false
    self.options = options
    file = BootstrapFile(in: path, disk: disk)
  }

  /// The folder's progress in joining or forming a cluster. Creates the folder if it does not exist.
  ///
  /// - Parameter own: returns this server's member entry, for a single server that becomes a cluster's only member.
  package func state(
    of own: (_ id: NodeID) -> Member
  ) throws(CommitLogError) -> BootstrapState {
    try disk.makeFolder(path)
    guard !hasUnfinishedRepair else {
      throw .notADataFolder(
        folder: path,
        why: "a repair is not finished; `distlogd verify --repair` finishes it, or says how to")
    }
    if let state = try recorded() { return state }
    if disk.exists(path + "/identity") { return try adopt(own) }
    let lock = try lock()
    defer { withExtendedLifetime(lock) {} }
    // Throws after an interrupted restore, which can be repeated only while the folder has no other files.
    _ = try LogIdentity(ofDataFolder: path, disk: disk)
    if let state = try recorded() { return state }
    let state = BootstrapState(.alone, .random())
    try file.write(state)
    return state
  }

  /// Reads the recorded progress, then syncs the folder, as an earlier process may have ended before it did so.
  private func recorded() throws(CommitLogError) -> BootstrapState? {
    guard let state = try file.read() else { return nil }
    try disk.syncFolder(path)
    return state
  }

  /// Whether this server still has to ask the cluster's leader to add it. A removed server does not ask again.
  package var wantsToJoin: Bool { disk.exists(joinMark) }

  private var joinMark: String { path + "/wants-to-join" }

  package func set(wantsToJoin: Bool) throws(CommitLogError) {
    guard wantsToJoin != self.wantsToJoin else { return }
    if wantsToJoin { _ = try disk.create(joinMark) } else { try disk.remove(joinMark) }
    try disk.syncFolder(path)
  }

  /// Whether this server has been the only member since the cluster got its id. False if unknown, as in a folder of an earlier version.
  ///
  /// The log cannot answer this after damage, because the entries that added other servers may be the damaged ones.
  package var wasAlwaysOnlyMember: Bool { disk.exists(onlyMemberMark) }

  private var onlyMemberMark: String { path + "/always-only-member" }

  /// Makes `wasAlwaysOnlyMember` true, for a cluster with a new id; durable on return.
  func beginAsOnlyMember() throws(CommitLogError) {
    _ = try disk.create(onlyMemberMark)
    try disk.syncFolder(path)
  }

  /// Makes `wasAlwaysOnlyMember` false; durable on return. Call this before a server is added.
  package func prepareForOtherMembers() throws(CommitLogError) {
    // The mark may be gone already, or another call may remove it at the same time.
    do { try disk.remove(onlyMemberMark) } catch { if wasAlwaysOnlyMember { throw error } }
    try disk.syncFolder(path)
  }

  /// Whether `verify --repair` has given up entries, and the server must not start yet. See `ClusterRecovery.finishRepair`.
  package var hasUnfinishedRepair: Bool { disk.exists(DataFolder(path: path).unfinishedRepairFile) }

  /// Keeps the server from starting; durable on return.
  func noteRepairBegun() throws(CommitLogError) {
    _ = try disk.create(DataFolder(path: path).unfinishedRepairFile)
    try disk.syncFolder(path)
  }

  /// Lets the server start again; durable on return.
  package func noteRepairFinished() throws(CommitLogError) {
    guard hasUnfinishedRepair else { return }
    try disk.remove(DataFolder(path: path).unfinishedRepairFile)
    try disk.syncFolder(path)
  }

  /// Whether some records are only in a bucket. Needs no lock.
  package var hasEvictedRecords: Bool {
    let logs: [String] = (try? disk.names(in: path + "/logs")) ?? []
    return logs.contains { disk.exists("\(path)/logs/\($0)/\(EvictedEntries.fileName)") }
  }

  /// Locks the folder against other processes. The log takes the same lock when it is opened.
  package func lock() throws(CommitLogError) -> D.Lock {
    try disk.lock(path + "/lock", folder: path)
  }

  /// The members according to the latest readable checkpoint; empty if there is none. For a log that cannot be opened.
  package func membersFromCheckpoint(of log: String) -> [Member] {
    let checkpoints = Checkpoints(folder: "\(path)/logs/\(log)", disk: disk)
    return (try? checkpoints.latest())?.members ?? []
  }

  /// Makes a single server the only member of a cluster. All entries in its log count as committed.
  private func adopt(_ own: (NodeID) -> Member) throws(CommitLogError) -> BootstrapState {
    var options = options
    // Marks the whole log as committed: a single server commits an entry once it is on its disk.
    options.acknowledgesOnWrite = true
    let engine = try LogEngine(path, disk: disk, options: options)
    let identity = engine.identity
    let hasVoted = disk.exists(engine.folder + "/hardstate")
    try engine.close()
    guard !hasVoted else {
      throw .corrupt(
        file: path + "/formation", position: 0, offset: 0,
        what:
          "the file is missing, but the folder belongs to a cluster member; "
          + CommitLogError.remedy)
    }
    let initialCluster = InitialCluster(
      clusterID: "\(identity.clusterID)", logID: "\(identity.logInstanceID)",
      members: [own(NodeID(identity.storageID))])
    let state = BootstrapState(.forming, identity.storageID, initialCluster)
    try file.write(state)
    return state
  }

  /// Creates the file for the vote, the log, and on an initial member its first entries. The phase is then `member`.
  package func complete(_ state: BootstrapState) throws(CommitLogError) -> BootstrapState {
    guard state.phase == .forming || state.phase == .joining,
      let initialCluster = state.initialCluster,
      let cluster = UniqueID(initialCluster.clusterID), let log = UniqueID(initialCluster.logID)
    else { preconditionFailure("a data folder in phase \(state.phase) cannot be completed") }
    if state.phase == .joining { try set(wantsToJoin: true) }
    var options = options
    options.newIdentity = {
      LogIdentity(clusterID: cluster, storageID: state.storageID, logInstanceID: log)
    }
    let engine = try LogEngine(path, disk: disk, options: options)
    do throws(CommitLogError) {
      var hardState = try HardStateFile(
        in: engine.folder, of: NodeID(state.storageID), disk: disk, isNew: true)
      if state.phase == .forming {
        // If the log does not start at entry 1, it needs a checkpoint. Single servers and restored backups have none.
        if engine.firstIndex > 1 {
          try engine.checkpoints.write(try firstState(of: engine, members: initialCluster.members))
        }
        try writeFirstEntries(initialCluster, engine)
        // Only an adopted log has no time. It is restored, or may be a copy, so it may have gone on elsewhere.
        if initialCluster.time == 0 {
          try hardState.save(
            HardState(term: Histories.jump(from: engine.tail.lastTerm, self.options)))
        }
      }
    } catch {
      try? engine.close()
      throw error
    }
    try engine.close()
    if state.phase == .forming, initialCluster.members.count == 1 { try beginAsOnlyMember() }
    var done = state
    done.phase = .member
    try file.write(done)
    return done
  }

  /// The state before the first entry of a single server's log, or of a restored one.
  private func firstState(
    of engine: LogEngine<D>, members: [Member]
  ) throws(CommitLogError) -> ReplicatedState {
    let initial = engine.initialState(members: members)
    guard let bytes = try LogEngine.restoredState(in: engine.folder, disk) else { return initial }
    guard let state = try? ReplicatedState(serialized: bytes), state.position == initial.position
    else {
      throw .corrupt(
        file: engine.folder + "/restored", position: 0, offset: 0,
        what: "the state from the backup does not fit the log; restore the backup again")
    }
    return state.restored(for: members)
  }

  /// Whether the entries of a restored backup name a manifest. That lists another log's objects, and may have expired.
  private func namesForeignManifest(_ engine: LogEngine<D>, _ members: [Member])
    throws(CommitLogError) -> Bool
  {
    guard engine.featureLevel >= FeatureLevel.bucket, engine.evictedThrough == 0 else {
      return false
    }
    return try OpenedLog(engine, initialMembers: members).applied.bucket != BucketState()
  }

  /// Appends the entries for the members and the feature level, which are the same on all initial members. In the log
  /// of a former single server, they follow the existing records.
  private func writeFirstEntries(
    _ initialCluster: InitialCluster, _ engine: LogEngine<D>
  ) throws(CommitLogError) {
    var entries = [(FrameKind.configuration, MembersEntry(initialCluster.members).serialized())]
    if initialCluster.featureLevel > 0 {
      try engine.raiseFeatureLevel(to: initialCluster.featureLevel)
      entries.append((.level, LevelEntry(initialCluster.featureLevel).serialized()))
    }
    if initialCluster.time == 0, try namesForeignManifest(engine, initialCluster.members) {
      entries.append((.logs, LogChanges(bucket: BucketState()).serialized()))
    }
    var tail = engine.tail
    if initialCluster.members.count > 1 {
      // An earlier attempt that ended in a crash may have written some of these entries.
      entries.removeFirst(min(entries.count, Int(tail.nextIndex - 1)))
    }
    let batch = FrameBatch(capacity: 4096)
    for (kind, body) in entries {
      batch.append(
        kind, body, behind: tail, term: max(1, tail.lastTerm), clock: initialCluster.time)
      tail.nextIndex += 1
    }
    if !batch.isEmpty, let error = engine.write([batch]).error { throw error }
    // If a crash has damaged the log's end, entries were cut there. This server may vote nevertheless, because it has
    // not acknowledged any entry in this cluster yet.
    try engine.confirmTail()
  }
}

extension ClusterFolder where D == LinuxDisk {
  /// For the files beside the log, which do not depend on the log's options.
  package init(_ path: String) { self.init(path, disk: LinuxDisk(), options: CommitLog.Options()) }
}
