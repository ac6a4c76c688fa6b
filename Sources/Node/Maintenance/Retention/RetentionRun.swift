package import ClusterProtocol
package import CommitLog
package import LogState
import Raft

/// The input of a retention run, which removes one segment at most: the replica's state when the run starts.
package struct RetentionRun: Sendable {
  /// Where the log starts, according to the committed entries.
  package var start: LogStart
  package var applied: UInt64
  /// Whether this server is the leader and can append entries.
  package var mayPropose: Bool
  /// As in `ReplicaFacts`.
  var bytesToRelease: UInt64
  /// The cluster time in nanoseconds since 1970; nil if unknown: then no record expires by its age.
  package var now: UInt64?
  /// The default log's end.
  var end: UInt64
  var settings: LogSettings
  package var logs: LogTable
  /// The first record that a cursor has not passed, by the id of the log.
  var firstNeeded: [UInt64: UInt64]
  var basis: RetentionBasis
  var ages: EntryAges
  /// The applied state when the previous run began; nil without named logs.
  var earlier: ReplicatedState?
  /// Whether clients have had time to report their reads to this leader. They cannot during an outage, or on a full disk.
  var mayExpireIdleLogs: Bool
  /// As in `PackingSchedule`.
  var mayLackRecords: Bool
  var began: Instant
  /// This machine's clock, which sets the modification times of files.
  var wallClock: UInt64
  /// Nil below `FeatureLevel.lateDeletedEnds`.
  var deletions: DeletionTable?
  /// As `MaintenanceSettings.heldBackGrace`. Nil if no log gets a grace: below `FeatureLevel.retentionGraces`, or on full disks.
  var defaultGrace: UInt64?
  /// As in `ReplicatedState`.
  var doubtedUntil: UInt64
  /// In a `BucketJob`: the ids of the logs for which it repeats the run.
  var deferred: Set<UInt64>?

  var defaults: RetentionDefaults { basis.defaults }
  var retainsForCursors: Bool { defaults.retainsForCursors }
  var maxBytesForCursors: UInt64 { defaults.maxBytesForCursors }

  /// As `TrustedStamps.oldestTime`, for a log with these settings.
  func oldestTrustedTime(_ settings: LogSettings) -> UInt64 {
    TrustedStamps.oldestTime(
      forAge: defaults.limits(of: settings).age, at: now, doubtedUntil: doubtedUntil)
  }

  /// What the default log keeps although its limits would remove it.
  var hold: RetentionHold? {
    guard settings.retainsForCursors(orElse: retainsForCursors) else { return nil }
    return firstNeeded[0].map { RetentionHold(offset: $0, maxBytes: maxBytesForCursors) }
  }

  /// The first record of a named log that is kept for a cursor; nil if none is.
  func firstNeeded(of log: NamedLog) -> UInt64? {
    log.settings.retainsForCursors(orElse: retainsForCursors) ? firstNeeded[log.id] : nil
  }
}

extension LogSettings {
  package func retainsForCursors(orElse configured: Bool) -> Bool {
    retainForCursors == 0 ? configured : retainForCursors > 0
  }
}

/// What protected records when a retention run began.
package struct RetentionBasis: Sendable {
  /// Of the default log.
  let settings: LogSettings
  /// As in `ReplicatedState`.
  let firstNeeded: [UInt64: UInt64]
  var groups = GroupHolds(GroupTable())
  let members: MemberHolds
  /// As `ReplicaFacts.retention`.
  let defaults: RetentionDefaults

  /// What is left of a run's findings in the `latest` state. While it ran, clients may have protected or used a log.
  func confirm(_ start: LogStart?, _ trims: [LogTrim], in latest: ReplicatedState)
    -> (start: LogStart?, changes: [LogChange])
  {
    let retainsForCursors: Bool = defaults.retainsForCursors
    let (needed, holds) = (latest.firstNeeded, GroupHolds(latest.groups, since: groups))
    let current: MemberHolds = MemberHolds(latest)
    let used: Set<UInt64> = current.used(
      of: trims.compactMap { $0.lastUse == nil ? nil : latest.logs[id: $0.change.log] },
      retainsForCursors: retainsForCursors, since: members)
    // A run that has passed a cursor did so because it may hold no more. That applies to newer positions, too.
    func isNewlyHeld(_ log: UInt64, _ settings: LogSettings, before start: UInt64?) -> Bool {
      guard let start, settings.retainsForCursors(orElse: retainsForCursors) else { return false }
      let name = latest.logs[id: log]?.name ?? GroupSource.defaultLog
      if holds.firstEntry(of: name) < groups.firstEntry(of: name) { return true }
      let named: NamedLog? = latest.logs[id: log]
      if current.holdsAll(of: named), !members.holdsAll(of: named) { return true }
      return needed[log] ?? .max < start && start <= firstNeeded[log] ?? .max
    }
    let movesStart =
      start.map(latest.isChanged) == true && latest.settings == settings
      && !isNewlyHeld(0, settings, before: start?.offset)
    let valid = trims.filter { trim in
      guard let log = latest.logs[id: trim.change.log], log.settings == trim.settings,
        trim.graces ?? log.graces == log.graces
      else { return false }
      return trim.lastUse ?? log.lastUse.index == log.lastUse.index && !used.contains(log.id)
        && !isNewlyHeld(log.id, log.settings, before: trim.change.start?.offset)
    }
    return (movesStart ? start : nil, valid.map(\.change))
  }
}

package enum RetentionResult: Sendable {
  case nothing
  /// The oldest segment was removed. `through` is the index of its last entry.
  case removed(RetentionStep, through: UInt64)
  /// The leader should append entries that make this the default log's start, and that change named logs.
  case moveStarts(LogStart?, [LogTrim], RetentionBasis)
}
