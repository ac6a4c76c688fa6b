/// A point in a queue's history, by which the leader can tell later whether a job was in its present state already.
///
/// A job changes its state in three ways: by a new note, by a new lease, or because its time comes. Notes, receipts and
/// times only grow, so one number for each is enough. A number that is `.max` excludes no job.
package struct QueueMoment: Equatable, Sendable {
  /// The ends of the queue's two logs.
  package let jobs: UInt64
  package let notes: UInt64
  /// The cluster time, in nanoseconds since 1970.
  package let time: UInt64
  /// Earlier leases have lower receipts.
  package let receipt: UInt64

  package init(jobs: UInt64, notes: UInt64, time: UInt64 = .max, receipt: UInt64 = .max) {
    self.jobs = jobs
    self.notes = notes
    self.time = time
    self.receipt = receipt
  }
}
