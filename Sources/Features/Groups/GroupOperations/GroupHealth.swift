import ClusterProtocol
import ReplicaAccess
package import LogAPI
import LogState
import Metrics

/// The metrics and the alarms of consumer groups.
package enum GroupHealth {
  /// Maximum number of groups with metrics: each is several time series in the monitoring system.
  package static let maxSeries = 1_000

  /// - Parameter now: in nanoseconds since 1970.
  package static func metrics(_ groups: [GroupInfo], missed: [String: UInt64], at now: UInt64)
    -> String
  {
    guard !groups.isEmpty else { return "" }
    var text = MetricsText()
    func write(_ name: String, _ help: String, _ value: (GroupInfo) -> UInt64) {
      text.begin(name, name.hasSuffix("_total") ? .counter : .gauge, help)
      for group in groups { text.add(name, [("group", group.name)], value(group)) }
    }
    write("distlog_group_members", "Workers in a group.") { UInt64($0.memberCount) }
    write("distlog_group_lag_records", "Records that a group has not handled.", \.lag)
    write("distlog_group_oldest_waiting_seconds", "Age of the first of those records.") {
      $0.oldestWaitingUnixNano == 0 ? 0 : (now - min(now, $0.oldestWaitingUnixNano)) / 1_000_000_000
    }
    write("distlog_group_blocked_slots", "Slots whose next record has failed.") {
      UInt64($0.blockedSlots)
    }
    write(
      "distlog_group_lost_records", "Records deleted before a group of one log passed them.", \.lost
    )
    write(
      "distlog_group_dead_letters_total", "Records moved to a group's dead-letter log.",
      \.deadLetters)
    write(
      "distlog_group_dead_letters_waiting", "Dead letters that can be redriven.",
      \.deadLettersWaiting)
    write(
      "distlog_group_missed_records_total",
      "Deleted records that this server has reported to members."
    ) {
      missed[$0.name] ?? 0
    }
    write("distlog_group_paused", "1 while a group is paused.") { $0.paused ? 1 : 0 }
    write("distlog_group_isolated_slots", "Slots whose records may have killed workers.") {
      UInt64($0.isolatedSlots)
    }
    return text.text
  }

  static func alarms(_ state: CommittedLogs) -> [ServerAlarm] {
    [blocked(state) ?? deserted(state), failing(state.groups)].compactMap { $0 }
  }

  private static func failing(_ groups: GroupTable) -> ServerAlarm? {
    let failing: [ConsumerGroup] = groups.all.filter(\.isFailing)
    guard let group = failing.first, let failure = group.failure else { return nil }
    return ServerAlarm(
      .groupFailing,
      failure.cause + (failing.count > 1 ? "; \(failing.count) groups fail in all" : "")
        + ": see \"distlog-client group show \(group.name)\", then \(failure.remedy)")
  }

  /// Names the first group whose workers have all died or hung over records that still wait.
  private static func deserted(_ state: CommittedLogs) -> ServerAlarm? {
    for group in state.groups.all where group.members.isEmpty && !group.settings.isPaused {
      let isolated: [GroupSlotState] = group.slots.filter(\.isIsolated)
      guard let lowest = isolated.map(\.position).min() else { continue }
      // Slots of several logs are never at the end, so they are also isolated when idle workers die.
      var hasRecords: Bool =
        group.source.log != nil || isolated.contains { $0.hasSuspect || $0.isRedriving }
      if !hasRecords {
        group.source.scan(state.named, fromEntry: GroupPosition.index(lowest)) { _ in
          hasRecords = true
        }
      }
      guard hasRecords else { continue }
      return ServerAlarm(
        .groupBlocked,
        "the workers of the group \"\(group.name)\" have died or hung, and none is left: "
          + "see \"distlog-client group show \(group.name)\", then restart them or skip the record")
    }
    return nil
  }

  /// Names the first record that has had all its attempts and cannot become a dead letter.
  private static func blocked(_ state: CommittedLogs) -> ServerAlarm? {
    let blocked = state.groups.all.flatMap { group in
      group.slots.filter { $0.isExhausted(group.settings) }.map { (group, $0) }
    }
    guard let (group, slot) = blocked.first else { return nil }
    let record: String = group.place(ofRecordIn: slot)
    var remedy: String = ""
    if let log = group.unusableLetterLog(in: state.named) {
      remedy = "; it is no dead letter because the \(log.cause): \(log.remedy)"
    } else if !group.settings.deadLetterLog.isEmpty {
      remedy =
        "; if access rules keep it from the dead-letter log, run \"distlog-client group set \(group.name) --dead-letter-log \(group.settings.deadLetterLog)\" as a subject that may consume it"
    }
    return ServerAlarm(
      .groupBlocked,
      "the record at \(record) has failed \(slot.attempts) times, and blocks slot \(slot.slot) of the group \"\(group.name)\""
        + (blocked.count > 1 ? "; \(blocked.count) slots are blocked in all" : "")
        + ": see \"distlog-client group show \(group.name)\", then repair the worker or skip the record\(remedy)"
    )
  }
}
