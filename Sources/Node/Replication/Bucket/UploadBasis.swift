package import ClusterProtocol
package import CommitLog
package import LogState
import Maintenance
package import Raft

/// The leader's applied state with its files of the same moment, which later deletions do not change. It keeps them open, so
/// it must not be held while waiting for the store.
package struct UploadBasis<D: Disk> {
  package let state: ReplicatedState
  package let reader: PieceReader<D>
  fileprivate let evictedEnd: EvictedEnd
  /// In nanoseconds since 1970.
  package let time: UInt64
  package let otherMembers: [NodeID]
  fileprivate let liveness: Liveness
  fileprivate let engine: LogEngine<D>

  /// The entries up to this one are not on this server.
  package var evicted: UInt64 { evictedEnd.entry }
  package var index: UInt64 { liveness.index }
  package var live: LiveLogs { liveness.all }

  /// Whether it is certain without a read that a new pack of these entries would be empty.
  package func isAllDeleted(_ object: PackObject) -> Bool {
    liveness.isAllDeleted(object.summary)
      && object.summary.allLogs { id, _ in
        liveness.logs[id: id].map { $0.lastDeleted != nil } ?? true
      }
  }

  package func isAllLive(_ object: PackObject) -> Bool {
    liveness.isAllLive(object.summary, maxLogs: .max)
  }

  /// The logs with live records in the evicted entries of these objects.
  package func needed(of objects: [PackObject]) -> NeededRecords {
    var needed = NeededRecords()
    for object in objects {
      needed.add(object, upTo: evictedEnd, state.logs, defaultStart: state.start.offset, engine)
    }
    return needed
  }
}

extension Replica {
  /// On the leader: whether eviction waits for an upload.
  package var needsUpload: Bool {
    needsUploadNow || applied.bucket.index < maintenance.awaitedUpload
  }

  /// The same if a disk is low on space.
  package var needsUploadNow: Bool {
    guard maintenance.evicts(at: applied.featureLevel), space.isLowAnywhere else { return false }
    let closed: UInt64 = engine.lastClosedIndex
    return applied.bucket.index < closed && closed <= committedIndex
  }

  /// Only for a leader that has applied an entry of its term. Nil while it may lack records unnoticed.
  package func uploadBasis(at now: Instant) -> UploadBasis<D>? {
    guard !maintenance.packing.mayLackRecords else { return nil }
    let live: Liveness = facts(at: now).liveness
    let before: EvictedEnd = engine.evictedEnd
    let reader = PieceReader<D>(engine, reach: .bucket, now: live.now, sharesCache: false)
    let after: EvictedEnd = engine.evictedEnd
    return UploadBasis(
      state: applied, reader: reader, evictedEnd: before.entry > after.entry ? before : after,
      time: time(at: now) ?? wallClock,
      otherMembers: applied.members.map(\.id).filter { $0 != id }, liveness: live, engine: engine)
  }

  /// Appends the entry that names a manifest, if this server can write and its log ends with `old`, apart from the
  /// notes. Like a deletion, that needs no room.
  package func proposeManifest(_ new: BucketState, after old: BucketState, at now: Instant)
    -> [ReplicaEffect]
  {
    within(now) {
      guard (try? requireWritable()) != nil, latest.bucket.withoutNotes == old.withoutNotes else {
        return
      }
      propose(.logs, LogChanges(bucket: new))
    }
  }
}
