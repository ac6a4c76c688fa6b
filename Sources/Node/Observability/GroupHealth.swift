import ClusterProtocol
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

  /// Names the first record that has had all its attempts and has no dead-letter log to go to. Its error is left out: it may
  /// quote the record, which not all readers of alarms may see.
  static func alarm(_ groups: GroupTable) -> ServerAlarm? {
    let blocked = groups.all.filter(\.settings.deadLetterLog.isEmpty).flatMap { group in
      group.slots.filter { $0.attempts >= group.settings.maxAttempts }.map { (group, $0) }
    }
    guard let (group, slot) = blocked.first else { return nil }
    let record =
      group.suspects[slot.slot].map { "offset \($0.offset) of the log \"\($0.log)\"" }
      ?? "position \(slot.position)"
    return ServerAlarm(
      "GROUP_BLOCKED",
      "the record at \(record) has failed \(slot.attempts) times, and blocks slot \(slot.slot) of the group \"\(group.name)\""
        + (blocked.count > 1 ? "; \(blocked.count) slots are blocked in all" : "")
        + ": see \"distlog-client group show \(group.name)\", then repair the worker or skip the record"
    )
  }
}
