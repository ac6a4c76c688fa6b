import Maintenance
import Raft
import Replication

extension Replica {
  var isIncomplete: Bool { catchUp.fetch != nil }

  var lostRecords: LostRecords? {
    if case .lost(let records) = maintenance.packing.gapContent { records } else { nil }
  }

  func retentionRun(at now: Instant) -> RetentionRun { maintenance.retentionRun(facts(at: now)) }

  func packingRun(at now: Instant) -> PackingRun { maintenance.packingRun(facts(at: now)) }
}
