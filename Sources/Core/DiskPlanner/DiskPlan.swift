/// What happens to a log's files next, and why.
package enum DiskPlan: Equatable, Sendable {
  case step(DiskStep, Reason)
  case wait(Wait)

  package enum Reason: String, Sendable {
    case leftover = "a pack reaches beyond the floor"
    case goal = "a snapshot or a repair needs packs"
    case deadSegment = "a segment has dead records"
    case deadPack = "a pack has dead records"
    case checkpoints = "checkpoints are outdated"
    case eviction = "only closed segments are evicted"
    case compression = "it is not compressed"
    case smallPacks = "they are small"
    case erasure = "an erasure needs that"
  }

  package enum Wait: Equatable, Sendable {
    /// No file is worth a step until records die or grow old.
    case nothing
    /// A copy that is worth it lacks so many bytes.
    case space(UInt64)
    case follower
    case fetch(ClosedRange<UInt64>)
    /// The committed entries that tell whether records are missing.
    case entries
    case upgrade
    /// Files have to be evicted, but the bucket does not have their records yet.
    case upload
    case retry
    /// This run has counted its share of the files.
    case nextRun
  }
}

/// One change of a log's files, or a read that prepares it.
package enum DiskStep: Equatable, Sendable {
  /// Reads a file's headers, to learn how much of it is live.
  case count(LogFile)
  /// Replaces a pack, or the oldest segment, by a pack of its live records.
  case copy(LogFile, Size)
  /// Replaces the oldest segment, or a pack that has any dead record, by a pack without one.
  case sweep(LogFile)
  /// Makes the oldest segment a pack as it is, which takes no space.
  case link(LogFile)
  /// Replaces two packs by one, unless that is larger.
  case merge(LogFile, LogFile)
  /// Closes the open segment.
  case roll
  /// Removes the oldest segment, whose records packs have.
  case remove
  /// Removes what packs have beyond the floor.
  case cut
  /// Finds out whether records are missing before the floor.
  case settle

  /// How large a copy may be.
  package enum Size: Sendable {
    /// Smaller than the file, as its count says. It may use the reserve.
    case smaller
    /// No larger than the file. Only writing it tells how well it compresses.
    case noLarger
    /// Smaller than the file, if a trial without output shows that compression makes it so. It may use the reserve.
    case compressed
    /// For a segment that has to go, and cannot be linked.
    case unlimited
  }

  package enum Outcome: Equatable, Sendable {
    case done
    case counted(LogFile, UInt64)
    /// The copy was given up, because it has turned out to have this size.
    case tooLarge(UInt64)
    case noHardLinks
    /// A segment could not be closed or removed.
    case stuck
  }

  /// Whether the step is part of closing or removing a segment.
  package var concernsFloor: Bool {
    switch self {
    case .count, .merge: false
    case .copy(let file, _), .sweep(let file): !file.isPack
    case .link, .roll, .remove, .cut, .settle: true
    }
  }
}

extension DiskPlan: CustomStringConvertible {
  /// For status and the debug log.
  package var description: String {
    switch self {
    case .step(let step, let reason): "\(step): \(reason.rawValue)"
    case .wait(.nothing): "waits for records to die or grow old"
    case .wait(.space(let bytes)): "waits for \(bytes) more bytes of space"
    case .wait(.follower): "waits for a follower to catch up"
    case .wait(.fetch(let indexes)):
      "waits for the entries \(indexes) from another server or the bucket"
    case .wait(.entries): "waits for the leader's entries"
    case .wait(.upgrade): "waits for the leader to finish the upgrade"
    case .wait(.upload): "waits for an upload"
    case .wait(.nextRun): "counts live records"
    case .wait(.retry): "waits to repeat a step that has failed"
    }
  }
}

extension DiskStep: CustomStringConvertible {
  package var description: String {
    switch self {
    case .count(let file): "counts the file of the entries \(file.indexes)"
    case .copy(let file, _): "copies the file of the entries \(file.indexes)"
    case .sweep(let file): "sweeps the file of the entries \(file.indexes)"
    case .link(let file): "links the segment of the entries \(file.indexes)"
    case .merge(let left, let right): "merges the packs of the entries \(left.first...right.last)"
    case .roll: "closes the open segment"
    case .remove: "removes the oldest segment"
    case .cut: "cuts the packs at the floor"
    case .settle: "looks for missing records"
    }
  }
}
