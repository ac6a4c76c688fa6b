import LogOperations
import LogState
import QueueCoordinator
import ReplicaAccess

/// Which jobs a pass over a queue is about. The first request fixes it, and the client sends its text with each later one.
/// So a change that has the scope of a dry run takes no job that the dry run has not counted.
struct JobScope {
  /// How the text of a request's `error` chooses jobs.
  enum ErrorMatch: UInt64 {
    case undecided
    /// It is a line of `ListJobErrors`, and chooses the jobs of that line.
    case line
    /// It chooses the jobs whose errors contain it.
    case part
  }

  let moment: QueueMoment
  /// Decided once, because the text stops being a line when the change has taken that line's jobs.
  var errorMatch: ErrorMatch = .undecided
  /// The queue's id and its history. Offsets mean something else in others.
  private let origin: [UInt64]

  /// Begins a pass.
  /// - Parameter moment: nil for the committed jobs and notes.
  init(_ queue: QueueHandle, at moment: QueueMoment? = nil) throws(OperationError) {
    guard let jobs = queue.core.runner.log(id: queue.id),
      let notes = queue.core.runner.log(id: LogTable.notesID(of: queue.id))
    else { throw .logDeleted(queue.name) }
    self.moment = moment ?? QueueMoment(jobs: jobs.stableEnd, notes: notes.stableEnd)
    origin = [queue.id, queue.core.runner.logs.histories.current]
  }

  /// Goes on with a pass.
  init(_ queue: QueueHandle, text: String) throws(OperationError) {
    let present: JobScope = try JobScope(queue)
    let numbers: [UInt64] = text.split(separator: ".").compactMap { UInt64($0) }
    guard numbers.count == 7, numbers.starts(with: present.origin),
      numbers[2] <= present.moment.jobs, numbers[3] <= present.moment.notes,
      let match = ErrorMatch(rawValue: numbers[6])
    else {
      throw .invalid(
        "scope",
        "is from no response about this queue: if it was created again or restored, or its leader upgraded, begin again"
      )
    }
    moment = QueueMoment(jobs: numbers[2], notes: numbers[3], time: numbers[4], receipt: numbers[5])
    errorMatch = match
    origin = present.origin
  }

  var text: String {
    (origin + [moment.jobs, moment.notes, moment.time, moment.receipt, errorMatch.rawValue])
      .map(String.init).joined(separator: ".")
  }
}
