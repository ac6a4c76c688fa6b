import ClusterProtocol
import Coordinators
import LogAPI
import Replication
import LogState

extension OperationError {
  package static func noSuchGroup(_ name: String) -> Self {
    Self(
      .notFound, "no group \"\(name)\": it was deleted, alone or with its log, or never created",
      reason: "GROUP_NOT_FOUND", metadata: [("group", name)])
  }

  init(_ refusal: GroupRefusal, of name: String) {
    let group = "the group \"\(name)\""
    switch refusal {
    case .notFound: self = .noSuchGroup(name)
    case .exists: self.init(.alreadyExists, "\(group) exists already", reason: "GROUP_EXISTS")
    case .kafkaGroup:
      self.init(
        .failedPrecondition,
        "\(group) belongs to Kafka clients: change it with their tools, or use another name",
        reason: "GROUP_MISMATCH")
    case .mismatch(let origin):
      self.init(
        .failedPrecondition,
        "\(group) reads \(origin.logs.joined(separator: ", ")) in \(origin.slots) slots by \(origin.byLog ? "log" : "key"), "
          + "which cannot change: use another group, or delete this one", reason: "GROUP_MISMATCH")
    case .fenced(nil):
      self.init(
        .failedPrecondition,
        "the caller is no member of \(group), or its session has ended: join again",
        reason: "FENCED")
    case .fenced(let slot?):
      self.init(
        .failedPrecondition,
        "slot \(slot.slot) of \(group) has owner \(slot.owner), epoch \(slot.epoch) and position \(slot.workPosition): "
          + "drop uncommitted work, and go on from the committed positions",
        reason: "FENCED", metadata: [("slot", "\(slot.slot)")])
    case .slotMoved(let position):
      self.init(
        .failedPrecondition, "the slot is at position \(position): nothing was skipped",
        reason: "SLOT_MOVED", metadata: [("position", "\(position)")])
    case .noSuchSlot(let slot, let count):
      self = .invalid("slot", "\(group) has the slots 0-\(count - 1), not \(slot)")
    case .beyondEnd(let end):
      self.init(
        .outOfRange, "the source of \(group) ends at position \(end): a slot cannot be beyond it",
        reason: "OFFSET_OUT_OF_RANGE", metadata: [("end", "\(end)")])
    case .notALetter(let offset):
      self.init(
        .failedPrecondition,
        "offset \(offset) is no waiting dead letter of \(group): it was redriven, discarded or deleted, "
          + "or written by someone else or by a version before 1.2. Nothing was changed",
        reason: "NOT_A_DEAD_LETTER", metadata: [("offset", "\(offset)")])
    case .newLetters:
      self.init(
        .failedPrecondition,
        "\(group) makes dead letters faster than a reset can examine them: pause it first",
        reason: "SLOT_MOVED")
    case .tooManyRuns(let limit):
      self.init(
        .failedPrecondition,
        "the dead letters of \(group) would lie in more than \(limit) runs: "
          + "wait until the earlier redrive is handled, and then take all at once",
        reason: "TOO_MANY_DEAD_LETTERS", metadata: [("limit", "\(limit)")])
    case .entryTooLarge(let bytes):
      self = .invalid("progress", "with its dead letters, the commit has \(bytes) bytes: split it")
    case .tooMany(let resource, let limit):
      self.init(
        .resourceExhausted, "\(group) would exceed the limit of \(limit) \(resource.rawValue)",
        reason: resource == .members ? "TOO_MANY_MEMBERS" : "TOO_MANY_GROUPS",
        metadata: [("limit", "\(limit)")])
    case .subjectLimit(let subject, let resource, let limit):
      self.init(
        .resourceExhausted,
        "\"\(subject)\" has reached its limit of \(limit) \(resource.rawValue) (limits.\(resource.rawValue)PerSubject)",
        reason: "SUBJECT_LIMIT",
        metadata: [("subject", subject), ("limit", "\(limit)"), ("resource", resource.rawValue)])
    case .log(let failure): self.init(failure)
    }
  }
}
