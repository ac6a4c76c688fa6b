package import LogAPI

/// What a worker sends in one turn of its loop: the results of its last batch, and how it wants the next one.
package struct WorkRequest: Sendable {
  package enum Purpose: Sendable {
    case next
    /// Renews the lease, and hands over the slots that have no record in the batch.
    case extend
    /// Commits the results, and gives up the slots.
    case leave
  }

  package static let maxRecords: Int = 1_000
  package static let maxWaitMs: UInt32 = 60_000
  package static let leasesMs: ClosedRange<UInt32> = 100...3_000_000
  package static let maxInstanceBytes: Int = 128
  /// Decoded outputs take several times the memory that was counted for the request.
  package static let maxOutputs: Int = 50_000
  /// A request holds its memory while it waits, so one of more bytes waits no longer than this.
  package static let large: (bytes: Int, waitMs: UInt32) = (64 << 10, 1_000)
  package static let damagedReceipt: String =
    "is damaged: send it as the last response had it, or begin without one"

  /// Or the queue.
  package let group: String
  package let worker: String
  /// Differs for each start of the worker; empty if it has named none.
  package var instance: [UInt8] = []
  package var purpose: Purpose = .next
  package var logs: [String] = []
  /// As in `GroupConfig`.
  package var tags: [String] = []
  package var records: Int = 100
  package var waitMs: UInt32 = 20_000
  /// Whether the group passes records that were deleted unread. Otherwise the request fails at them.
  package var skipsLost: Bool = false
  /// Nil keeps the lease that the worker has.
  package var leaseMs: UInt32?
  /// Nil in the first request.
  package var receipt: WorkReceipt?
  package var results: [WorkResult] = []

  package init(group: String, worker: String) { (self.group, self.worker) = (group, worker) }
}

/// What a worker says about one record.
package struct WorkResult: Sendable {
  package enum Failure: Equatable, Sendable {
    case error(String)
    case retryAfter(milliseconds: UInt32, String)
    case rejected(String)
    /// The worker has handled the record, but an output cannot be stored.
    case invalidOutput(String)
  }

  package struct Output: Sendable {
    /// As in `ProduceRequest`.
    package var log: String
    package let partitioner: KeyPartitioner
    package var record: Record

    package init(log: String, partitioner: KeyPartitioner = .unspecified, _ record: Record) {
      (self.log, self.partitioner, self.record) = (log, partitioner, record)
    }
  }

  package let id: String
  package var outputs: [Output] = []
  package var failure: Failure?

  package init(id: String) { self.id = id }
}

/// The answer to a `WorkRequest`.
package struct WorkResponse: Sendable {
  /// Nil if the worker is no member.
  package internal(set) var receipt: WorkReceipt?
  package internal(set) var batch: WorkBatch?
  package var notAccepted: [(id: String, reason: String)] = []
  /// Sentences for whoever runs the worker.
  package var notes: [String] = []

  package init() {}
}
