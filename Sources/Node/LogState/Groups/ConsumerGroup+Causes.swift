package import ClusterProtocol

/// What holds a group up, in the words that its alarms and its notes share. They never have a record's error: that may quote
/// the record, which not all of their readers may see.
extension ConsumerGroup {
  /// More failing records than this suggest an outage, even if most slots have none.
  private static let maxBadRecords: Int = 3

  /// The place of a slot's next record.
  package func place(ofRecordIn slot: GroupSlotState) -> String {
    suspects[slot.slot].map { "offset \($0.offset) of the log \"\($0.log)\"" }
      ?? "position \(slot.position)"
  }

  /// The likely cause, if the group `isFailing`. That also holds for a bad record once its worker has nothing else to do.
  package var failure: (cause: String, remedy: String)? {
    guard isFailing else { return nil }
    let failed: [GroupSlotState] = slots.filter { $0.attempts > 0 }.sorted {
      $0.position < $1.position
    }
    let owners: Set<UInt64> = Set(failed.map(\.owner))
    let sound: Int = slots.count { $0.attempts == 0 && owners.contains($0.owner) }
    guard failed.count <= min(Self.maxBadRecords, sound) else {
      return (
        "records of the group \"\(name)\" keep failing in \(failed.count) of \(slots.count) slots, "
          + "first at \(place(ofRecordIn: failed[0])), and none succeeds on their worker, so it backs off",
        "repair what its workers depend on"
      )
    }
    let places: String = failed.map { place(ofRecordIn: $0) }.joined(separator: " and at ")
    let records: String =
      failed.count == 1 ? "the record at \(places) keeps" : "the records at \(places) keep"
    return (
      "\(records) failing in the group \"\(name)\", and no other does",
      "repair the worker or what it depends on, or skip the record if it is bad"
    )
  }

  /// Nil unless the group has a dead-letter log that takes no records.
  package func unusableLetterLog(in logs: LogTable) -> (cause: String, remedy: String)? {
    let log: String = settings.deadLetterLog
    guard !log.isEmpty, log != GroupSource.defaultLog else { return nil }
    guard let found = logs[log] else {
      return (
        "dead-letter log \"\(log)\" does not exist", "run \"distlog-client log create \(log)\""
      )
    }
    guard found.isClosed || found.settings.readOnly > 0 else { return nil }
    return (
      "dead-letter log \"\(log)\" is \(found.isClosed ? "closed" : "read-only")",
      "name another with \"distlog-client group set \(name) --dead-letter-log LOG\""
    )
  }
}
