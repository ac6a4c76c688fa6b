package import Maintenance
package import Raft
package import Replication

extension Replica {
  package var isIncomplete: Bool { catchUp.fetch != nil }

  package var lostRecords: LostRecords? {
    if case .lost(let records) = maintenance.packing.gapContent { records } else { nil }
  }

  package func retentionRun(at now: Instant) -> RetentionRun {
    maintenance.retentionRun(facts(at: now))
  }

  package func packingRun(at now: Instant) -> PackingRun { maintenance.packingRun(facts(at: now)) }
}
