import ClusterProtocol
import Maintenance
import LogState
import Raft
import CommitLog
import Replication

extension ReplicaRunner {
  /// The current alarms of this server. Call on the event loop.
  func alarms() -> [ServerAlarm] {
    // This can run after each turn, so it allocates nothing unless there is an alarm.
    var found: [ServerAlarm] = []
    func add(_ alarm: ServerAlarm?) { if let alarm { found.append(alarm) } }
    add(diskAlarm())
    add(diskSpaceAlarm())
    add(retentionAlarm())
    add(lossAlarm())
    add(raisedAlarms.clockAlarm)
    add(incompleteAlarm)
    add(compactionAlarm)
    add(deletionVectorAlarm)
    if let bucket { found += bucket.alarms }
    if replica.isDiskStalled {
      found.append(ServerAlarm(.slowDisk, "the disk hangs: check it; this server cannot lead"))
    }
    add(slowServerAlarm)
    if let shortage = replica.spaceShortage {
      found.append(ServerAlarm(.commitStalled, shortage))
    } else if replica.isCommitStalled {
      found.append(
        ServerAlarm(
          .commitStalled,
          "writes have stopped: too few servers store this leader's entries; check the disks of the other servers"
        ))
    }
    add(damagedFiles.alarm { file in log.segmentFiles.contains { $0.path == file } })
    return raisedAlarms.update(found, at: wallClock())
  }

  private func diskAlarm() -> ServerAlarm? {
    guard let failure = replica.diskFailure else { return nil }
    return failure.isOfLaterVersion
      ? ServerAlarm(
        .oldVersion,
        "the leader runs a newer version, whose entries this server cannot read: upgrade this server"
      )
      : ServerAlarm(
        .storageFailed,
        "a write failed, so this server acknowledges no more records: check the disk, then restart the server: \(failure)"
      )
  }

  private func diskSpaceAlarm() -> ServerAlarm? {
    switch (replica.diskFullError, replica.ledger.level) {
    case (.outOfFiles(let file)?, _):
      ServerAlarm(
        .diskFull,
        "too many open files to open \(file): writes are refused, reads work; raise the limit (ulimit -n, LimitNOFILE= of systemd)"
      )
    case (let error?, _):
      ServerAlarm(
        .diskFull, "\(error): this server takes no more records, reads work; \(spaceRemedy)")
    case (nil, .full):
      ServerAlarm(
        .diskFull,
        "free disk space is below storage.full: this server takes no more records, reads work; \(spaceRemedy)"
      )
    case (nil, _) where replica.snapshotAwaitsSpace:
      ServerAlarm(
        .diskFull,
        "there is no room for the leader's snapshot, so this server falls behind: delete a large log, or enlarge the disk"
      )
    case (nil, .low):
      ServerAlarm(.diskLow, "free disk space is below storage.low: free some, or retain less")
    case (nil, .enough): nil
    }
  }

  private var spaceRemedy: String {
    if let bytes = replica.maintenance.lackingBytes(isFetching: replica.catchUp.fetch != nil) {
      return
        "the space of deleted records does not come back, because the reserve cannot take a copy of the live ones beside them: "
        + "delete those too, free \((bytes >> 20) + 1) MiB outside the data folder, or enlarge the disk"
    }
    guard let space = replica.ledger.last, space.free < space.plan.resume else {
      return "free disk space"
    }
    let hasJobs: Bool = replica.states.applied.logs.jobs > 0
    return
      "writes resume at \(((space.plan.resume - 1) >> 20) + 1) MiB free: delete or truncate a large log "
      + "(see \"distlog-client log list\"), "
      + (hasJobs ? "let workers empty a large queue, discard dead jobs, " : "")
      + "or enlarge the disk"
  }

  private func retentionAlarm() -> ServerAlarm? {
    guard !replica.otherDefaults.isEmpty else { return nil }
    return ServerAlarm(
      .retentionDiffers,
      "the settings logs.retention*, logs.retain*, kafka.offsetRetention or bucket.keep of "
        + "\(replica.otherDefaults.joined(separator: ", ")) differ from this leader's. The longest apply, also those of a server "
        + "that is down: make them equal"
    )
  }

  /// Time without a leader after which the alarm LOSS_IN_DOUBT is raised, in nanoseconds.
  private static let lossAlarmDelay: UInt64 = 5_000_000_000

  /// The alarm that this log may lack acknowledged records, while there is no leader to confirm that it has them all
  /// (docs/internals/raft-rules.md, rule 32).
  private func lossAlarm() -> ServerAlarm? {
    guard replica.core.isInDoubt, let loss = replica.loss, replica.core.leader == nil,
      Self.now().since(replica.core.lastLeaderContact) > Self.lossAlarmDelay
    else { return nil }
    let missing = replica.latest.members.filter { member in
      member.id != id && !member.isLearner && !links.isConnected(member.id)
    }
    let names = missing.isEmpty ? "all voters" : missing.map(\.name).joined(separator: ", ")
    return ServerAlarm(
      .lossInDoubt,
      "a crash cut this server's log short: acknowledged records from offset \(loss.offset) on may be missing. "
        + "This server does not vote until it reaches \(names): start them. If they are lost for good, stop this "
        + "server and run \"distlogd accept-loss\" on its data folder")
  }

  /// Accepted difference between the clocks of a cluster's servers, in nanoseconds.
  private static let clockTolerance: UInt64 = 10_000_000_000

  func checkClock() {
    raisedAlarms.clockAlarm = raisedAlarms.lasting(clockFault: clockFault(), at: Self.now())
  }

  /// What is wrong at the moment with this server's clock, or with the timestamps of the newest entries.
  private func clockFault() -> ServerAlarm? {
    guard let time = replica.time(at: Self.now()) else { return nil }
    func difference(_ clock: UInt64) -> String {
      let seconds = (max(clock, time) - min(clock, time)) / 1_000_000_000
      return "\(seconds) s \(clock > time ? "ahead of" : "behind")"
    }
    let clock = replica.wallClock
    if max(clock, time) - min(clock, time) > Self.clockTolerance {
      let other =
        replica.latest.members.count > 1
        ? "the other servers' clocks" : "the time expected since its start"
      return ServerAlarm(.clock, "this server's clock is \(difference(clock)) \(other); check NTP")
    }
    let newest = replica.states.latest.tail.lastLogTime
    guard newest > time, newest - time > Self.clockTolerance else { return nil }
    return ServerAlarm(
      .clock,
      "the newest records have timestamps \(difference(newest)) the current time, because a clock was wrong; "
        + "retention counts their age from the last write to their segment instead")
  }
}
