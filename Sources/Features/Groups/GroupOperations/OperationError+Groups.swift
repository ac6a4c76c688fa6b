import ClusterProtocol
import GroupCoordinator
import LogAPI
package import LogOperations
import Replication
import LogState

extension OperationError {
  package static func noSuchGroup(_ name: String) -> Self {
    Self(
      reason: .groupNotFound,
      "no group \"\(name)\": it was deleted, alone or with its log, or never created",
      metadata: [("group", name)])
  }

  init(_ refusal: GroupRefusal, of name: String) {
    let group = "the group \"\(name)\""
    switch refusal {
    case .notFound: self = .noSuchGroup(name)
    case .exists: self.init(reason: .groupExists, "\(group) exists already")
    case .kafkaGroup:
      self.init(
        reason: .groupMismatch,
        "\(group) belongs to Kafka clients: change it with their tools, or use another name")
    case .mismatch(let origin):
      let filter: String =
        origin.tags.isEmpty ? "" : " with the tags \(origin.tags.joined(separator: ", "))"
      self.init(
        reason: .groupMismatch,
        "\(group) reads \(origin.logs.joined(separator: ", "))\(filter) in \(origin.slots) slots by \(origin.byLog ? "log" : "key"), "
          + "which cannot change: use another group, or delete this one")
    case .fenced(nil):
      self.init(
        reason: .fenced,
        "the caller is no member of \(group), or its session has ended: join again")
    case .fenced(let slot?):
      self.init(
        reason: .fenced,
        "slot \(slot.slot) of \(group) has owner \(slot.owner), epoch \(slot.epoch) and position \(slot.workPosition): "
          + "drop uncommitted work, and go on from the committed positions",
        metadata: [("slot", "\(slot.slot)")])
    case .slotMoved(let position):
      self.init(
        reason: .slotMoved, "the slot is at position \(position): nothing was skipped",
        metadata: [("position", "\(position)")])
    case .noSuchSlot(let slot, let count):
      self = .invalid("slot", "\(group) has the slots 0-\(count - 1), not \(slot)")
    case .beyondEnd(let end):
      self.init(
        reason: .offsetOutOfRange,
        "the source of \(group) ends at position \(end): a slot cannot be beyond it",
        metadata: [("end", "\(end)")])
    case .notALetter(let offset):
      self.init(
        reason: .notADeadLetter,
        "offset \(offset) is no waiting dead letter of \(group): it was redriven, discarded or deleted, "
          + "or written by someone else or by a version before 1.2. Nothing was changed",
        metadata: [("offset", "\(offset)")])
    case .newLetters:
      self.init(
        reason: .slotMoved,
        "\(group) makes dead letters faster than a reset can examine them: pause it first")
    case .tooManyRuns(let limit):
      self.init(
        reason: .tooManyDeadLetters,
        "the dead letters of \(group) would lie in more than \(limit) runs: "
          + "wait until the earlier redrive is handled, and then take all at once",
        metadata: [("limit", "\(limit)")])
    case .entryTooLarge(let bytes):
      self = .invalid("progress", "with its dead letters, the commit has \(bytes) bytes: split it")
    case .tooMany(let resource, let limit):
      self.init(
        reason: resource == .members ? .tooManyMembers : .tooManyGroups,
        "\(group) would exceed the limit of \(limit) \(resource.rawValue)",
        metadata: [("limit", "\(limit)")])
    case .subjectLimit(let subject, let resource, let limit):
      self.init(
        reason: .subjectLimit,
        "\"\(subject)\" has reached its limit of \(limit) \(resource.rawValue) (limits.\(resource.rawValue)PerSubject)",
        metadata: [("subject", subject), ("limit", "\(limit)"), ("resource", resource.rawValue)])
    case .log(let failure):
      switch failure {
      // Members of all versions wait and repeat their commit after this reason. Another would end them, and their successors.
      case .log(.queue(_, .full)), .log(.queue(_, .clusterFull)):
        self.init(reason: .rateLimited, OperationError(failure).message, retryAfter: .seconds(1))
      default: self.init(failure)
      }
    }
  }
}
