import ClusterProtocol
import CommitLog
import Jobs
import LogOperations
import LogState
import Protobuf
import QueueCoordinator
import ReplicaAccess

/// One request's part of a pass over a queue's jobs or notes, in short steps. What is written after the pass has begun is left out.
struct JobWalk {
  /// A request takes no further step after so many, or after so long.
  private static let longest: (steps: Int, time: Duration) = (10, .seconds(1))

  let scope: JobScope
  /// The offsets that are still to be read.
  private(set) var rest: Range<UInt64>
  /// How many records a step reads; large ones count several times.
  var step: Int = QueueRequest.maxChosen
  private let queue: QueueHandle
  private let log: UInt64
  private let subject: String
  private let began: ContinuousClock.Instant = .now
  private var steps: Int = 0

  init(_ commands: JobCommands, overNotes: Bool, from position: UInt64, in scope: JobScope)
    throws(OperationError)
  {
    let end: UInt64 = overNotes ? scope.moment.notes : scope.moment.jobs
    guard position <= end else { throw Self.wrongPosition }
    queue = commands.queue
    subject = commands.caller.subject
    log = overNotes ? LogTable.notesID(of: queue.id) : queue.id
    self.scope = scope
    rest = position..<end
  }

  static var wrongPosition: OperationError {
    .invalid("position", "must be 0, or from the last response like `scope`")
  }

  var goesOn: Bool {
    !rest.isEmpty && (steps == 0 || steps < Self.longest.steps && .now < began + Self.longest.time)
  }

  mutating func advance(to offset: UInt64) {
    rest = min(offset, rest.upperBound)..<rest.upperBound
    steps += 1
  }

  /// Reads the next step, and returns what `make` makes of its records, and where the step ends.
  /// - Parameter make: also gets the log time of the record's entry.
  func read<Value: Sendable>(
    _ make: @escaping @Sendable (UnsafeRawBufferPointer, RecordPlace, UInt64) -> Value?
  )
    async throws(OperationError) -> (values: [Value], next: UInt64)
  {
    let found: ([Value], UInt64)? = try await queue.core.queueFeature.jobReaders.read(
      log, on: queue.core, upTo: rest.upperBound - 1, for: subject
    ) { [rest, step] (reader, log) throws(JobReader.Failure) in
      var values: [Value] = []
      let next: UInt64 = try reader.read(rest, of: log, maxRecords: step) { record, bytes in
        let place = RecordPlace(offset: record.offset, bytes: UInt32(clamping: bytes))
        if let value = make(record.content, place, reader.lastLogTime) { values.append(value) }
      }
      return (values, next)
    }.mapError { queue.core.failure(of: $0.error) }.get()
    guard let found else { throw .logDeleted(queue.name) }
    return found
  }

  /// Like `read`, for the notes of unfinished jobs, each with its offset.
  func readNotes<Value: Sendable>(_ make: @escaping @Sendable (JobNote, UInt64) -> Value?)
    async throws(OperationError) -> (values: [Value], next: UInt64)
  {
    try await read { record, place, _ in
      JobNote.decode(stored: record).flatMap { $0.0.isLast ? nil : make($0.0, place.offset) }
    }
  }
}
