import LogAPI

/// The sentences that tell a worker what has happened to its group.
enum WorkNotes {
  static let expired: String =
    "this worker is no longer a member: it has left, or exceeded its lease or the group's processing limit. Drop its results, and go on without a receipt"
  static let unanswered: String = "records without a result are not handled, and come again"
  static let killerGivenUp: String =
    "a record was given up because its workers died or hung: it is a dead letter"

  static let outdated: String =
    "the receipt's batch has had its results, so \"extend\" has only renewed the lease: send the newest receipt"
  static let leaseKept: String =
    "\"lease\" has no effect, because the request may be a copy of an earlier one: name it again in the next"

  static func givenUp(id: String) -> String {
    "the record with the id \(id) was given up: it is a dead letter"
  }

  static func loss(_ loss: GroupLoss) -> String {
    let records: String =
      loss.records == 0 ? "records" : loss.records == 1 ? "1 record" : "\(loss.records) records"
    let cause: String =
      loss.cause == "LOG_DELETED" ? "the deletion of a log" : "retention or truncation"
    return
      "\(cause) has removed \(records)\(loss.log.isEmpty ? "" : " of \(loss.log)") that the group had not handled"
  }

  /// Why a worker has got no records, unless there simply are none.
  static func idle(_ assignment: GroupAssignment, isClosed: Bool) -> [String] {
    if assignment.groupPaused { return ["the group is paused"] }
    if assignment.slots.isEmpty {
      return ["this worker stands by: other workers have all of the group's records"]
    }
    if assignment.slots.contains(where: \.paused) {
      return [
        "records wait because one has failed or was put off: `distlog-client group show` names it"
      ]
    }
    return isClosed ? ["the source is closed, and this worker has handled its share"] : []
  }
}
