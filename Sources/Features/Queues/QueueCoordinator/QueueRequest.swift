package import ClusterProtocol
package import Jobs
import Maintenance
package import Replication

/// A request to the `QueueCoordinator`. Its answer is a `QueueOutcome` or a `JobRefusal`.
package struct QueueRequest: Sendable {
  package enum Action: Sendable {
    /// The outcome is `work`.
    case work(WorkerRequest)
    /// Ends the wait of the request with this `WorkerRequest.call`, whose caller has gone. The outcome is `changed`.
    case withdraw(call: UInt64)
    /// The outcome is `counts`.
    case count
    /// The outcome is `samples`, for the queues with these ids; `queue` does not matter. It waits for no scan and no write, so
    /// the counts may rest on entries that are not committed yet.
    /// With `skipsQuiet`, it leaves out those without unfinished jobs, unless they have cause for an alarm.
    case sample([UInt64], skipsQuiet: Bool = false)
    /// The outcome is `found`, with one element for each name, or with none for an id or offset that the queue does not know.
    case find([JobName])
    /// The outcome is `found`: the first jobs from this offset on.
    case list(JobList, from: UInt64, limit: Int)
    /// Takes the job as `QueueSettings.job` makes it from its record. The outcome is `changed`, with 0 if it had ended before.
    case cancel(WaitingJob)
    /// Frees the id of the discarded job whose last note is at this offset. The outcome is `changed`, with 0 if that note no
    /// longer blocks the id.
    case freeID(JobID, note: UInt64, job: UInt64)
    /// The outcome is `moment`: the present, before a purge of these jobs. If an open transaction may have some, it waits
    /// for its end, so that the purge takes all of a transaction's jobs or none.
    case moment(JobChangeStep.Selection)
    /// The outcome is `changed`.
    case change(JobChangeStep)
    /// The outcome is `found`: the first jobs that are not due yet, by due time.
    case upcoming(limit: Int)
    /// The outcome is `schedules`.
    case schedule(ScheduleCommand)
  }

  package static let maxChosen: Int = 10_000

  /// The id of the queue's log.
  package let queue: UInt64
  package let action: Action

  package init(_ queue: UInt64, _ action: Action) { (self.queue, self.action) = (queue, action) }
}

/// One request of a worker: it stores results, and asks for jobs.
package struct WorkerRequest: Sendable {
  package enum Purpose: Sendable { case next, extend, leave }

  package static let maxJobs: Int = 1_000
  package static let defaultLeaseMs: UInt32 = 30_000

  package let subject: String
  /// The worker's name, for people.
  package let name: String
  /// Differs for each start of the worker's loop.
  package let instance: UInt64
  /// `QueueGrant.receipt` of the last response; 0 in the first request.
  package var receipt: UInt64 = 0
  package var purpose: Purpose = .next
  /// For `extend`: whether the processing limit counts from this request.
  package var restartsLimit: Bool = false
  /// Each for another job.
  package var results: [JobVerdict] = []
  /// The records to which the results refer.
  package var outputs: GroupOutputs?
  package var maxJobs: Int = 1
  package var waitMs: UInt32 = 0
  /// Nil keeps the lease that the worker has.
  package var leaseMs: UInt32?
  /// The offset of a job whose record the worker's server could not read.
  package var unreadableJob: UInt64?
  /// Tells this request from all others, for `withdraw`.
  package var call: UInt64 = 0

  package init(subject: String, name: String, instance: UInt64) {
    (self.subject, self.name, self.instance) = (subject, name, instance)
  }
}

/// What a worker says about one job.
package struct JobVerdict: Sendable {
  package enum Kind: Sendable {
    /// With the places of its outputs among the appends of `WorkerRequest.outputs`.
    case handled(outputs: Range<Int>)
    case failed(String)
    /// The process that ran the job has died, and the worker has not.
    case crashed(String)
    case retryAfter(milliseconds: UInt32, String)
    case rejected(String)
  }

  package let offset: UInt64
  package let kind: Kind

  package init(_ offset: UInt64, _ kind: Kind) { (self.offset, self.kind) = (offset, kind) }
}

package enum JobName: Sendable {
  case offset(UInt64)
  case id(JobID)
}

package enum JobList: Sendable {
  case dead
  /// Those that have run before, and wait for another attempt.
  case retrying
  case running
}

package enum QueueOutcome: Equatable, Sendable {
  case work(QueueGrant)
  case counts(QueueCounts)
  /// Nil for a queue that does not exist, or is left out.
  case samples([QueueCounts?])
  case found([FoundJob])
  case changed(jobs: Int)
  case moment(QueueMoment)
  case schedules([ScheduleStatus])
}

/// The answer to a `WorkerRequest`. All that it rests on is committed.
package struct QueueGrant: Equatable, Sendable {
  /// For the worker's next request.
  package var receipt: UInt64
  /// In the order in which they became due. A cancellation may have removed their records since.
  package var jobs: [TakenJob] = []
  /// The offsets of the results that this request has not stored.
  package var notAccepted: [UInt64] = []
  /// The offsets of the jobs that the results have made dead.
  package var died: [UInt64] = []
  /// How many jobs come again because they had no result.
  package var unanswered: Int = 0
  /// For `extend`: whether the worker has no jobs any more.
  package var hasLeaseEnded: Bool = false
  /// Whether jobs are held back because the disks have no room for their notes.
  package var lacksRoom: Bool = false
}

package struct QueueCounts: Equatable, Sendable {
  package var ready: UInt64 = 0
  package var delayed: UInt64 = 0
  package var running: UInt64 = 0
  package var dead: UInt64 = 0
  /// In nanoseconds.
  package var oldestWait: UInt64 = 0
  /// Those that hold jobs or wait for some.
  package var workers: Int = 0
  package var handled: UInt64 = 0
  package var failures: UInt64 = 0
  package var duplicates: UInt64 = 0
  /// Whether the leader has not read all jobs yet. `ready` includes those.
  package var isCounting: Bool = false
  /// Whether ids were forgotten early, within the length of the window.
  package var hasShrunkWindow: Bool = false
  /// Why some jobs cannot be read; nil if all can.
  package var readFailure: String?
  /// The zone of a schedule, if the leader lacks it.
  package var missingZone: String?
  /// `QueueSchedule.skipped`, by the schedules' names.
  package var skippedTimes: [String: UInt64] = [:]
}

/// Where to read what became of a job. Its record or note may be removed before they are read: then ask again.
package struct FoundJob: Equatable, Sendable {
  package enum State: Equatable, Sendable {
    /// With the present, to tell whether it is due. Its note says when, or else its record.
    case waiting(at: JobClock)
    case running(worker: String)
    case dead
    /// Its note, if there is one, says how.
    case finished
  }

  /// Nil for a finished job that was found by its id: its note has the offset.
  package let offset: UInt64?
  package let state: State
  /// The offset of its `JobNote` in the log of the notes.
  package let note: UInt64?
}

/// Why the outputs of a job are not stored.
package struct RefusedOutputs: Equatable, Sendable {
  /// The job's offset.
  package let offset: UInt64
  package let failure: LogFailure

  /// The queue that has no space for them; nil if they are refused for good.
  package var fullQueue: String? {
    switch failure {
    case .log(.queue(let name, .full)), .log(.queue(let name, .clusterFull)): name
    default: nil
    }
  }
}

package enum JobRefusal: Error, Equatable, Sendable {
  case notFound
  /// The cluster has so many workers of queues.
  case tooManyWorkers(limit: Int)
  /// The worker keeps its lease. If all these outputs only wait for full queues, its results without outputs are stored.
  case outputs([RefusedOutputs])
  /// The leader has not read the queue yet, or cannot read it.
  case notReady
  /// The request has waited in vain for the end of a transaction.
  case openTransaction
  case schedule(ScheduleRefusal)
}

extension QueueSettings {
  package func id(_ text: UnsafeRawBufferPointer) -> JobID {
    let hash = KeyHash(text, secret: (secretLow, secretHigh))
    return JobID(low: hash.low, high: hash.high)
  }

  /// In nanoseconds. The settings must be `effective`.
  var idWindow: UInt64 { UInt64(idWindowMs) * 1_000_000 }

  /// - Parameters:
  ///   - headers: from the stored record.
  ///   - start: where its delay begins, if not at its timestamp.
  package func job(_ headers: JobHeaders, at place: RecordPlace, start: UInt64? = nil) -> WaitingJob
  {
    let start: UInt64 = start ?? headers.written
    let due: UInt64? = headers.due.map { headers.hasDelay ? $0 - headers.written + start : $0 }
    return WaitingJob(
      place, id: headers.id.map(id) ?? .missing, due: due ?? start,
      kind: due == nil ? .immediate : .delayed)
  }
}

extension JobHeaders {
  /// Whether the due time counts from the record's timestamp.
  var hasDelay: Bool { at == nil && due != nil }
}

extension Command {
  package static func queue(_ request: QueueRequest) -> Command { .coordinated(request) }
}
