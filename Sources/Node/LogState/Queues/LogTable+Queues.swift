package import ClusterProtocol
import CommitLog

/// Invariant: a queue and the log of its notes, which has the next id, exist together. The starts of both stay at 0.
extension LogTable {
  package static func notesID(of queue: UInt64) -> UInt64 { queue + 1 }

  /// The changes that create a queue. Neither of its logs has retention or keeps batches.
  /// - Parameter settings: have `queue`.
  package func creation(ofQueue name: String, _ settings: LogSettings) -> [LogChange] {
    var (jobs, notes): (LogSettings, LogSettings) = (
      settings, LogSettings(retentionBytes: -1, retentionMs: -1)
    )
    (jobs.retentionBytes, jobs.retentionMs, jobs.keepBatches) = (-1, -1, -1)
    notes.isNotes = true
    var second: LogChange = creation(of: name + "#notes", notes)
    second.log = Self.notesID(of: second.log)
    return [creation(of: name, jobs), second]
  }

  mutating func apply(_ change: QueueChange) {
    remove(change.removedJobs, from: change.queue)
    remove(change.removedNotes, from: Self.notesID(of: change.queue))
  }

  private mutating func remove(_ encoded: [UInt8], from id: UInt64) {
    guard !encoded.isEmpty else { return }
    // The entry has passed its checksum. A server that went on would run finished jobs again.
    guard let records = DeletionVector(encoded: encoded) else {
      preconditionFailure("the removed offsets of the log with id \(id) cannot be decoded")
    }
    update(id) { $0.remove(records) }
  }
}
