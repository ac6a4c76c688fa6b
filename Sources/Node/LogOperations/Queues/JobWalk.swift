import ClusterProtocol
import CommitLog
import Coordinators
import Jobs
import LogState
import Protobuf
import ReplicaAccess

/// One request's part of a pass over a queue's jobs or notes, in short steps. What is written after the pass has begun is left out.
struct JobWalk {
  /// A request takes no further step after so many, or after so long.
  private static let longest: (steps: Int, time: Duration) = (10, .seconds(1))

  /// Names the queue, its history, and the ends of its two logs when the pass began.
  let scope: String
  let notesEnd: UInt64
  /// The offsets that are still to be read.
  private(set) var rest: Range<UInt64>
  /// How many records a step reads; large ones count several times.
  var step: Int = QueueRequest.maxChosen
  private let queue: QueueHandle
  private let log: UInt64
  private let subject: String
  private let began: ContinuousClock.Instant = .now
  private var steps: Int = 0

  /// - Parameter given: empty to begin a pass.
  init(_ commands: JobCommands, overNotes: Bool, from position: UInt64, in given: String)
    throws(OperationError)
  {
    let handle: QueueHandle = commands.queue
    let notes: UInt64 = LogTable.notesID(of: handle.id)
    let ends: [UInt64] = [handle.id, notes].compactMap {
      handle.core.runner.log(id: $0)?.offsets.upperBound
    }
    guard ends.count == 2 else { throw .logDeleted(handle.name) }
    let present: [UInt64] = [handle.id, handle.core.runner.logs.histories.current] + ends
    let numbers: [UInt64] =
      given.isEmpty ? present : given.split(separator: ".").compactMap { UInt64($0) }
    guard numbers.count == present.count, numbers.starts(with: present.prefix(2)),
      zip(numbers, present).allSatisfy(<=)
    else {
      throw .invalid(
        "scope",
        "is from no response about this queue: if it was created again or restored, begin again")
    }
    let end: UInt64 = numbers[overNotes ? 3 : 2]
    guard position <= (given.isEmpty ? 0 : end) else {
      throw .invalid("position", "must be 0, or from the last response like `scope`")
    }
    queue = handle
    subject = commands.caller.subject
    log = overNotes ? notes : handle.id
    scope = numbers.map(String.init).joined(separator: ".")
    notesEnd = numbers[3]
    rest = position..<end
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
    let found: ([Value], UInt64)? = try await queue.core.jobReaders.read(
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
