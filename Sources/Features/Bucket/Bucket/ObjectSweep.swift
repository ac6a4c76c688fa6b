import ClusterProtocol
import CommitLog
import Replication

/// What the sweeps of one term have found out about the bucket.
struct SweepProgress {
  /// The sweep that needs a restore point without dead records; 0 if none does.
  var wanted: UInt64 = 0
  /// Whether any sweep is unfinished.
  var isOpen: Bool = false
  /// By object: the entry as of which it has no dead record.
  var checked: [ObjectName: UInt64] = [:]
  /// The objects that still had dead records after they were rewritten.
  var failed: Set<ObjectName> = []
  var status: BucketSweep = BucketSweep()

  var hasWork: Bool { wanted > status.clean?.index ?? 0 }

  func sweptIndex(of object: PackObject) -> UInt64 {
    max(object.indexes.lowerBound - 1, checked[object.name] ?? 0)
  }

  mutating func note(committed manifest: Manifest) {
    guard hasWork else { return }
    let names: Set<ObjectName> = Set(manifest.packs.map(\.name))
    checked = checked.filter { names.contains($0.key) }
    let index: UInt64 = manifest.packs.reduce(manifest.lastIndex) { min($0, sweptIndex(of: $1)) }
    guard manifest.isRestorePoint, index > status.clean?.index ?? 0 else { return }
    status.clean = .init(index: index, manifest: manifest.name.description)
  }
}

/// The part of a round that rewrites each object with a dead record, for a sweep of `Erasures`. As for a server's files
/// (`Sweeper`), only a look at an object shows that it is clean. The replaced objects stay until their restore points expire.
final class ObjectSweep<D: Disk> {
  private let draft: Draft<D>
  private let session: Session<D>
  private var objects: ArraySlice<PackObject> = []
  /// What this round may still download. New entries wait meanwhile.
  private var bytesLeft: Int

  init(_ draft: Draft<D>) {
    (self.draft, session) = (draft, draft.session)
    bytesLeft = Int(draft.session.options.roundBytes / 4)
  }

  func run(then: @escaping Step<D>.Next) throws -> Step<D> {
    guard session.sweep.hasWork else { return try then() }
    let progress: SweepProgress = session.sweep
    objects =
      unswept.filter { session.damaged[$0.name] == nil && !progress.failed.contains($0.name) }
      .sorted { progress.sweptIndex(of: $0) < progress.sweptIndex(of: $1) }[...]
    return next(then: then)
  }

  private var unswept: [PackObject] {
    draft.packs.filter { session.sweep.sweptIndex(of: $0) < session.sweep.wanted }
  }

  private func next(then: @escaping Step<D>.Next) -> Step<D> {
    .work { [self] basis in
      while bytesLeft > 0, let object = objects.popFirst() {
        Pacing.rest()
        guard !basis.isAllLive(object) else {
          session.sweep.checked[object.name] = basis.index
          continue
        }
        bytesLeft -= Int(max(object.size, session.options.objectBytes / 256))
        var logs: LiveLogs = basis.live
        logs.isExact = true
        return draft.download(object) { [self, logs] bytes, isSound in
          guard let bytes, isSound, object.asOfIndex <= logs.asOfIndex else {
            return next(then: then)
          }
          return try sweep(object, bytes, logs, then: then)
        }
      }
      let left: [PackObject] = unswept
      session.sweep.status.unswept =
        left.first.map { "\(left.count) of its objects may have such bytes, such as \($0.name)" }
        ?? ""
      if left.isEmpty { session.needsRestorePoint = true }
      return try then()
    }
  }

  private func sweep(
    _ object: PackObject, _ bytes: [UInt8], _ logs: LiveLogs, then: @escaping Step<D>.Next
  ) throws -> Step<D> {
    guard try !check(object, bytes, logs) else { return next(then: then) }
    let reader: PieceReader<D> = try PieceReader(session.engine, object: object, bytes: bytes)
    let writer: PackWriter<D> = draft.writer(from: object.indexes.lowerBound)
    try writer.add(through: object.indexes.upperBound) { (next) throws(CommitLogError) in
      try reader.read(next, keeping: logs)
    }
    let (new, written): (PackObject, [UInt8]) = try writer.finish(as: session.newName(.pack))
    if try !check(new, written, logs) { session.sweep.failed.insert(new.name) }
    return draft.upload(new, written) { [self] in next(then: then) }
  }

  /// Returns whether an object is clean, and notes it if so.
  private func check(_ object: PackObject, _ bytes: [UInt8], _ logs: LiveLogs) throws -> Bool {
    let reader: PieceReader<D> = try PieceReader(session.engine, object: object, bytes: bytes)
    guard try !reader.hasDeadRecords(in: object.indexes, by: logs) else { return false }
    session.sweep.checked[object.name] = logs.asOfIndex
    return true
  }
}
