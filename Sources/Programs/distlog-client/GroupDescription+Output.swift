import ClientProgram
import DistlogClient
import JSON
import LogAPI

extension GroupDescription {
  private var durations: [(key: String, title: String, value: Duration)] {
    [
      ("retryDelayMs", "retry delay", options.retryDelay ?? .zero),
      ("sessionMs", "session", options.session ?? .zero),
      ("processingLimitMs", "processing limit", options.processingLimit ?? .zero),
    ]
  }

  /// What needs an operator's attention; empty if nothing does.
  var state: String {
    let states: [(applies: Bool, text: String)] = [
      (isPaused, "paused"), (isFailing, "failing"), (isolatedSlots > 0, "isolating"),
      (redriving > 0, "redriving"),
      (deadLettersWaiting > 0, "\(DecimalText.grouped(deadLettersWaiting)) to redrive"),
    ]
    return states.filter(\.applies).map(\.text).joined(separator: ", ")
  }

  var json: JSONObject {
    if let kafka { return kafka.json(of: self) }
    var object = JSONObject()
    object.set("name", name)
    object.set("logs", logs)
    object.set("by", options.ordersByLog ? "log" : "key")
    if !options.tagFilter.isEmpty { object.set("tagFilter", options.tagFilter) }
    object.set("slotCount", options.slots ?? 0)
    object.set("memberCount", memberCount)
    object.set("lag", lag)
    if let oldestWaiting { object.set("oldestWaiting", time: oldestWaiting) }
    object.set("blockedSlots", blockedSlots)
    object.set("deadLetters", deadLetters)
    object.set("deadLettersWaiting", deadLettersWaiting)
    object.set("redriving", redriving)
    object.set("isolatedSlots", isolatedSlots)
    object.set("paused", isPaused)
    object.set("failing", isFailing)
    object.set("skipped", skipped)
    object.set("lost", lost)
    if updated > 0 { object.set("updated", time: updated) }
    if let log = options.deadLetterLog { object.set("deadLetterLog", log) }
    object.set("maxAttempts", options.maxAttempts ?? 0)
    for each in durations { object.set(each.key, Int((each.value / .milliseconds(1)).rounded())) }
    guard !slots.isEmpty else { return object }
    object.set("notes", notes)
    object.set("members", members.map(\.json))
    object.set("slots", slots.map(\.json))
    return object
  }

  var table: String {
    if let kafka { return kafka.table(of: self) }
    var table = Table([("FIELD", .left), ("VALUE", .left)])
    table.add(["name", name])
    table.add(["logs", logs.joined(separator: ",")])
    if !options.tagFilter.isEmpty {
      table.add(["tag filter", options.tagFilter.map(JSONText.quoted).joined(separator: ", ")])
    }
    table.add(["slots", "\(options.slots ?? 0), by \(options.ordersByLog ? "log" : "key")"])
    if !state.isEmpty { table.add(["state", state]) }
    table.add(["members", "\(memberCount)"])
    table.add(["lag", DecimalText.grouped(lag)])
    if let oldestWaiting { table.add(["oldest waiting", CalendarTime.format(oldestWaiting)]) }
    for (title, count) in [("dead letters", deadLetters), ("skipped", skipped), ("lost", lost)]
    where count > 0 {
      table.add([title, DecimalText.grouped(count)])
    }
    table.add(["committed", updated > 0 ? CalendarTime.format(updated) : "never"])
    table.add(["dead-letter log", options.deadLetterLog ?? "none"])
    table.add(["max attempts", options.maxAttempts.map { "\($0)" } ?? "auto"])
    for each in durations { table.add([each.title, DurationText.exact(each.value)]) }
    return table.text + memberTable + blockerTable
      + notes.map { "\n\($0.escapingBidiControls)\n" }.joined()
  }

  private var memberTable: String {
    var table = Table([("MEMBER", .left), ("SUBJECT", .left), ("SLOTS", .right)])
    for member in members {
      table.add([
        member.name.isEmpty ? "\(member.id)" : member.name, member.subject, "\(member.slotCount)",
      ])
    }
    return members.isEmpty ? "" : "\n" + table.text
  }

  private var blockerTable: String {
    var table = Table([
      ("BLOCKED SLOT", .right), ("LOG", .left), ("OFFSET", .right), ("ATTEMPTS", .right),
      ("ERROR", .left),
    ])
    for slot in slots {
      guard let blocker = slot.blocker else { continue }
      table.add([
        "\(slot.number)", blocker.log, "\(blocker.offset)", "\(blocker.attempts)",
        blocker.explanation,
      ])
    }
    return slots.contains { $0.blocker != nil } ? "\n" + table.text : ""
  }
}

extension GroupDescription.Member {
  fileprivate var json: JSONObject {
    ["id": id, "name": name, "subject": subject, "slotCount": slotCount]
  }
}

extension GroupDescription.Slot {
  fileprivate var json: JSONObject {
    var object = JSONObject()
    object.set("slot", number)
    object.set("owner", owner)
    object.set("epoch", epoch)
    object.set("position", position)
    if isIsolated { object.set("isolated", true) }
    if let blocker { object.set("blockedBy", blocker.json) }
    return object
  }
}

extension GroupDescription.Blocker {
  var hasFailed: Bool { attempts > 0 || isRejected }

  fileprivate var explanation: String {
    if let retryAt { return "waits until \(CalendarTime.format(retryAt)): \(error)" }
    if isRejected { return "not retried: \(error)" }
    return isSuspect && error.isEmpty ? "may have killed its workers" : error
  }

  var json: JSONObject {
    var object = JSONObject()
    object.set("log", log)
    object.set("offset", offset)
    object.set("attempts", attempts)
    object.set("error", error)
    if isSuspect { object.set("suspect", true) }
    if isRejected { object.set("rejected", true) }
    if let retryAt { object.set("retryAt", time: retryAt) }
    return object
  }
}
