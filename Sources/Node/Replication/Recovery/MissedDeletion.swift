package import ClusterProtocol
package import CommitLog
import LogState
import Protobuf
package import Raft

/// Records that were deleted or removed by an entry that this server has not received, or has lost.
package struct MissedDeletion: CustomStringConvertible {
  /// The log's id; 0 for the default log.
  let log: UInt64
  let name: String
  /// The records before this offset were deleted.
  var start: UInt64 = 0
  /// Or else: these records are gone, and the others stay.
  var removed: DeletionVector = DeletionVector()
  var isOfQueue: Bool = false

  package var description: String {
    guard !isOfQueue else {
      return
        "\(name): some finished jobs, or the attempts and errors of jobs, are gone; unfinished jobs stay. "
        + "Failed and dead jobs may run again at once"
    }
    return removed.isEmpty
      ? "\(name): the records before offset \(start) were deleted earlier, and some are gone; the others go, too"
      : "\(name): \(removed.count) records were compacted or deleted earlier, and are gone; the others stay. "
        + "Keys may have an older value or none, and deleted keys may be back"
  }

  /// What repeats it. Each is small, so that a thousand fit in one message.
  var changes: [LogChange] {
    var change: LogChange = LogChange(of: log)
    guard !removed.isEmpty else {
      change.start = NamedLogStart(roughly: start)
      return [change]
    }
    let (runs, size): ([DeletionVector.Run], Int) = (Array(removed.runs()), 128)
    return stride(from: 0, to: runs.count, by: size).map { (first: Int) -> LogChange in
      change.removed = DeletionVector(runs[first...].prefix(size)).encoded
      return change
    }
  }
}

/// The file `missed-deletions`, which `accept-loss` leaves because only a leader can append entries. It has a CRC-32C,
/// then a `raft.v1.LogChanges` with the new starts and the removals.
package struct MissedDeletionsFile<D: Disk>: Sendable {
  private let engine: LogEngine<D>

  package init(_ engine: LogEngine<D>) { self.engine = engine }

  private var path: String { engine.folder + "/missed-deletions" }

  /// Durable on return.
  func save(_ deletions: [MissedDeletion]) throws(CommitLogError) {
    let body = LogChanges(deletions.flatMap(\.changes)).serialized()
    var checksum = LittleEndianWriter()
    checksum.add(CRC32C.checksum(body))
    let file = try engine.disk.create(path + ".new")
    try file.write(checksum.bytes + body, at: 0)
    try file.sync()
    try engine.disk.rename(path + ".new", to: path)
    try engine.disk.syncFolder(engine.folder)
  }

  package var exists: Bool { engine.disk.exists(path) }

  package func read() throws(CommitLogError) -> [LogChange] {
    let file = try engine.disk.open(path)
    let bytes = try file.readBytes(Int(file.size()), at: 0)
    var reader = LittleEndianReader(bytes[...])
    let body = Array(bytes.dropFirst(4))
    guard !body.isEmpty, reader.number(UInt32.self) == CRC32C.checksum(body),
      let saved = try? LogChanges(serialized: body)
    else { throw .corrupt(file: path, position: 0, offset: 0, what: "wrong checksum") }
    guard saved.changes.allSatisfy(\.hasValidRemoval) else {
      throw .corrupt(
        file: path, position: 0, offset: 0, what: "removed offsets cannot be decoded")
    }
    return saved.changes
  }

  package func remove() throws(CommitLogError) { try engine.disk.remove(path) }
}

extension ReplicatedState {
  /// Whether the log of a saved deletion still starts before it, or still has records that it removes.
  package func lacks(_ deletion: LogChange) -> Bool {
    if !deletion.removed.isEmpty, let log = logs[id: deletion.log],
      let removed = DeletionVector(encoded: deletion.removed)
    {
      return removed.runs().contains {
        log.removed.keptCount(in: $0.offsets.clamped(to: log.offsets)) > 0
      }
    }
    let offset: UInt64 = deletion.start?.offset ?? 0
    guard deletion.log != 0 else { return start.offset < offset }
    return logs[id: deletion.log].map { $0.offsets.lowerBound < $0.start(deletingBefore: offset) }
      ?? false
  }
}

extension Replica {
  /// Appends the entries for deletions that a server has saved, if this server leads and can write.
  package func repeatDeletions(_ deletions: [LogChange], at now: Instant) -> [ReplicaEffect] {
    within(now) {
      guard (try? requireWritable()) != nil else { return }
      var changes: [LogChange] = []
      for deletion in deletions where latest.lacks(deletion) {
        let id = deletion.log
        if !deletion.removed.isEmpty, latest.featureLevel >= FeatureLevel.compaction {
          var change: LogChange = LogChange(of: id)
          change.removed = deletion.removed
          changes.append(change)
        }
        let end = id == 0 ? committedEnd : applied.logs[id: id]?.offsets.upperBound
        guard let end, let offset = deletion.start?.offset, offset <= end else { continue }
        if id == 0 {
          proposeStart(LogStart(offset: offset, index: 0, cause: .request))
        } else {
          var change = LogChange(of: id)
          change.start = NamedLogStart(roughly: offset)
          changes.append(change)
        }
      }
      if !changes.isEmpty { propose(.logs, LogChanges(changes)) }
    }
  }
}
