import ClusterProtocol
import LogAPI
import LogState

/// Explains to an operator what holds a group up.
enum GroupNotes {
  static func notes(on group: ConsumerGroup, _ info: GroupInfo, logs: LogTable) -> [String] {
    var notes: [String] = []
    if info.paused {
      notes.append("The group is paused: no member gets slots until it is resumed.")
    }
    if let failure = group.failure {
      notes.append(
        "\(failure.cause.prefix(1).uppercased())\(failure.cause.dropFirst()): \(failure.remedy). A record is given up only "
          + "after ten minutes of failing, or after five failures with others succeeding between them."
      )
    }
    if !info.openTransaction.isEmpty {
      notes.append(
        "The open transaction \"\(info.openTransaction)\" holds records back until it ends.")
    }
    if info.isolatedSlots > 0 { notes.append(isolation(info)) }
    if let log = group.unusableLetterLog(in: logs) {
      notes.append(
        "The \(log.cause), so a record that is given up may block its slot: \(log.remedy).")
    } else if let note = withheldLetters(group) {
      notes.append(note)
    }
    if info.redriving > 0 {
      let older: Int = group.members.count { !$0.takesRedrives }
      notes.append(
        "Redriven letters wait for their slots. A slot takes them once it has an owner and no failing record."
          + (older > 0 ? " Upgrade the members that cannot take them: \(older)." : ""))
    }
    if group.letters.forgotten > 0 {
      notes.append(
        "The oldest dead letters (\(group.letters.forgotten)) cannot be redriven: too many lay between other records. "
          + "Give the group a dead-letter log of its own.")
    }
    return notes
  }

  /// Names the fields that an existing group has ignored.
  static func notes(on request: CreateGroupRequest, existing group: ConsumerGroup) -> [String] {
    let given: GroupConfig = request.config ?? .init()
    let (kept, start): (GroupSettings, GroupStart) = (group.settings, request.start ?? .init())
    let fields: [(name: String, isIgnored: Bool)] = [
      (
        "start",
        ![.offset, .earliest].contains(start.start) || start.offset > 0
          || start.timestampUnixNano > 0
      ),
      ("session_ms", ![0, kept.sessionMs].contains(given.sessionMs)),
      ("processing_limit_ms", ![0, kept.processingLimitMs].contains(given.processingLimitMs)),
      ("dead_letter_log", !["", kept.deadLetterLog].contains(given.deadLetterLog)),
      ("max_attempts", ![0, kept.maxAttempts].contains(given.maxAttempts)),
      ("retry_ms", ![0, kept.retryMs].contains(given.retryMs)),
    ]
    let ignored: String = fields.filter(\.isIgnored).map(\.name).joined(separator: ", ")
    return ignored.isEmpty ? [] : ["The group existed, so these had no effect: \(ignored)."]
  }

  /// Names what an update seems to do, but does not.
  static func notes(on request: UpdateGroupRequest, updated group: ConsumerGroup, isPaused: Bool)
    -> [String]
  {
    var notes: [String] = []
    // Protobuf does not tell false from absent.
    if isPaused, !request.pause {
      notes.append("Only `resume` ends the pause. Setting `pause` to false has no effect.")
    }
    if let session = request.config?.sessionMs, session > 0,
      case let count = group.members.count(where: { $0.sessionMs != session }), count > 0
    {
      notes.append(
        "The new session applies to members that join from now on. Running ones keep theirs: \(count)."
      )
    }
    return notes
  }

  private static func isolation(_ info: GroupInfo) -> String {
    func name(_ slot: GroupSlotInfo) -> String { "offset \(slot.offset) of \"\(slot.log)\"" }
    var note: String =
      "Workers have died or hung, so \(info.isolatedSlots) of \(info.slots.count) slots are isolated: "
      + "their records are handled one at a time, oldest first, until the cause is found."
    if let found = info.slots.first(where: {
      $0.state?.isolated == true && $0.state?.attempts != 0 && !$0.log.isEmpty
    }) {
      note += " The record at \(name(found)) has failed alone."
      note += " To go on without it, use \"group skip\" on slot \(found.state?.slot ?? 0)."
    }
    if let next = info.slots.first(where: \.suspect) {
      note += " The oldest suspect is \(name(next))."
    }
    return note
  }

  private static func withheldLetters(_ group: ConsumerGroup) -> String? {
    let settings: GroupSettings = group.settings
    guard !settings.deadLetterLog.isEmpty,
      group.slots.contains(where: { $0.isExhausted(settings) })
    else { return nil }
    let who: String =
      settings.deadLetterSubject.isEmpty
      ? "every subject that may consume that log"
      : "\"\(settings.deadLetterSubject)\", who has named that log,"
    return
      "A record has had its attempts. The next one moves it to \"\(settings.deadLetterLog)\" only if "
      + "\(who) may consume the record. Otherwise name the dead-letter log with \"group set\", as a subject that may."
  }
}
