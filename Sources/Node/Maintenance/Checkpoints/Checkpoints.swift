package import CommitLog
package import LogState
package import Raft

/// The checkpoints (saved replicated states) in a log's folder: one for the end of each closed segment, and the file
/// `checkpoint` from the last clean stop. When a segment is removed, its checkpoint is kept: it is the state before the
/// log's new first entry. On a full disk, a later state may stand in for that one, under its name.
package struct Checkpoints<D: Disk> {
  private static var suffix: String { ".checkpoint" }
  /// Name of the file with a snapshot that is about to replace the log. If a crash interrupts the replacement, the
  /// next start of the server completes it.
  private static var snapshot: String { "image" }

  package let folder: String
  let disk: D

  package init(folder: String, disk: D) { (self.folder, self.disk) = (folder, disk) }

  package static func name(_ index: UInt64) -> String {
    let digits = String(index)
    return String(repeating: "0", count: 20 - digits.count) + digits + suffix
  }

  private func file(_ name: String) -> CheckpointFile<D> {
    CheckpointFile(name, in: folder, disk: disk)
  }

  /// The checkpoint that includes all entries up to `index`.
  package subscript(index: UInt64) -> CheckpointFile<D> { file(Self.name(index)) }
  package var ofStop: CheckpointFile<D> { file("checkpoint") }
  package var snapshot: CheckpointFile<D> { file(Self.snapshot) }

  /// Indexes of the entries for which there is a checkpoint, in ascending order.
  private func indexes() throws(CommitLogError) -> [UInt64] {
    try disk.names(in: folder).compactMap { name in
      name.hasSuffix(Self.suffix) ? UInt64(name.dropLast(Self.suffix.count)) : nil
    }
  }

  /// The sizes of the files, the oldest first. Each is looked up when it is used.
  var sizes: some BidirectionalCollection<UInt64> {
    ((try? indexes()) ?? []).lazy.map { self[$0].bytes }
  }

  /// Lets the checkpoint for the entry `index` stand in for that of the entry `later`; durable on return.
  func pass(_ index: UInt64, onTo later: UInt64) throws(CommitLogError) {
    try disk.rename(self[index].path, to: self[later].path)
    try disk.syncFolder(folder)
  }

  package func write(_ state: ReplicatedState) throws(CommitLogError) {
    try self[state.position.index].write(state)
  }

  /// The latest readable checkpoint of `log` for an entry in `range`; nil if there is none.
  package func latest(
    in range: ClosedRange<UInt64>, of log: LogEngine<D>
  ) throws(CommitLogError) -> ReplicatedState? {
    for index in try indexes().reversed() where range.contains(index) {
      if let state = try read(self[index], of: log) { return state }
    }
    return nil
  }

  /// The earliest readable checkpoint of `log` for the entry `index` or a later one; nil if there is none.
  package func earliest(
    from index: UInt64, of log: LogEngine<D>
  ) throws(CommitLogError) -> ReplicatedState? {
    for later in try indexes() where later >= index {
      if let state = try read(self[later], of: log) { return state }
    }
    return nil
  }

  /// The state in `file`; nil if the file is damaged, or if the last entry that the state includes is not in `log`. A
  /// repair may have cut that entry, and a different one may have taken its place.
  package func read(
    _ file: CheckpointFile<D>, of log: LogEngine<D>
  ) throws(CommitLogError) -> ReplicatedState? {
    do throws(CommitLogError) {
      guard let state = try file.read() else { return nil }
      return try log.contains(state.position) ? state : nil
    } catch {
      guard error.isDamage else { throw error }
      return nil
    }
  }

  /// The latest readable checkpoint; nil if there is none. For a log that cannot be opened.
  package func latest() throws(CommitLogError) -> ReplicatedState? {
    let stopped = try? ofStop.read()
    for index in try indexes().reversed() where index > stopped?.position.index ?? 0 {
      if let state = try? self[index].read() { return state }
    }
    return stopped
  }

  /// Index of the last entry for which there is a checkpoint. If the log ends before this entry, it has lost entries.
  package func lastIndex() throws(CommitLogError) -> UInt64 {
    let stop = (try? ofStop.read())?.position.index ?? 0
    return max(stop, try indexes().last ?? 0)
  }

  /// Removes the checkpoints for the entry `index` and later ones, which the log has lost.
  package func remove(from index: UInt64) throws(CommitLogError) {
    if let stop = try? ofStop.read(), stop.position.index >= index { try ofStop.remove() }
    for lost in try indexes() where lost >= index { try self[lost].remove() }
    try disk.syncFolder(folder)
  }

  /// Removes the checkpoints for entries before `index`, including incomplete files that a crash has left.
  package func remove(before index: UInt64, into reserve: Reserve<D>? = nil) throws(CommitLogError)
  {
    for name in try disk.names(in: folder) where name.dropFirst(20).hasPrefix(Self.suffix) {
      guard let old = UInt64(name.prefix(20)), old < index else { continue }
      reserve?.claim(folder + "/" + name)
      try disk.remove(folder + "/" + name)
    }
  }

  /// Renames the file of an installed snapshot, which becomes the checkpoint before the log's first entry.
  package func adoptSnapshot(_ state: ReplicatedState) throws(CommitLogError) {
    let index = state.position.index
    try disk.rename(folder + "/" + Self.snapshot, to: folder + "/" + Self.name(index))
    try disk.syncFolder(folder)
    try remove(before: index)
  }

  /// The error if no checkpoint can be read and the log's first entries were removed, so that the state is unknown.
  package func missing(before first: UInt64) -> CommitLogError {
    .corrupt(
      file: folder + "/" + Self.name(first - 1), position: 0, offset: 0,
      what:
        "no checkpoint can be read, and the log's entries before \(first) were removed, so this server does "
        + "not know the cluster's members; \(CommitLogError.remedy)")
  }
}

extension CommitLogError {
  /// Whether this error means that a log has lost all its checkpoints. `LogEngine.install` repairs such a log.
  package var isMissingState: Bool {
    guard case .corrupt(let file, _, _, _) = self else { return false }
    return file.hasSuffix(".checkpoint")
  }
}

extension LogEngine {
  package var checkpoints: Checkpoints<D> { Checkpoints(folder: folder, disk: disk) }

  /// Whether the log contains the entry at `position`, or starts right after it.
  package func contains(_ position: LogPosition) throws(CommitLogError) -> Bool {
    guard position.index + 1 >= firstIndex, position.index < tail.nextIndex else { return false }
    return try term(at: position.index) == position.term
  }

  /// Opens a replica's data folder at `path`. If a crash has interrupted the installation of a snapshot, completes it.
  package static func ofReplica(
    _ path: String, disk: D, options: CommitLog.Options
  ) throws(CommitLogError) -> LogEngine<D> {
    var options = options
    options.acknowledgesOnWrite = false
    // The folder of a log that a snapshot is about to replace.
    var replaced: String?
    func open() throws(CommitLogError) -> LogEngine<D> {
      try LogEngine(path, disk: disk, options: options) { (folder) throws(CommitLogError) in
        guard let state = try Checkpoints(folder: folder, disk: disk).snapshot.read() else {
          return nil
        }
        // The old log is removed next, so the name of the snapshot file must be durable now.
        try disk.syncFolder(folder)
        replaced = folder
        return state.restart
      }
    }
    let engine: LogEngine<D>
    do throws(CommitLogError) {
      engine = try open()
    } catch {
      // The reserve has no files left for the new log, and in a folder of version 1.0 never had. Its other space has to do.
      guard case .diskFull = error, let replaced else { throw error }
      for name in try disk.names(in: replaced).filter(ReserveName.isPart) {
        try disk.remove(replaced + "/" + name)
      }
      engine = try open()
    }
    if let state = try engine.checkpoints.snapshot.read() {
      if state.isPacked { try engine.raiseFeatureLevel(to: FeatureLevel.packs) }
      try engine.checkpoints.adoptSnapshot(state)
    }
    return engine
  }
}
