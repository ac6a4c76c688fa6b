internal import LogAPI

/// A slot that a member owns: the records that wait, and how far they are read, handled and committed.
///
/// Invariant: committed <= handled <= read. Each record of the slot from `handled` to `read` is in `queue`.
struct MemberSlot {
  /// A position, with the number of records that this member has handled before it.
  struct Mark {
    var position: UInt64
    var records = 0
  }

  /// The positions in the source up to which slots are read.
  struct ReadEnd {
    let goal: UInt64
    /// By slot, for those that have to go further.
    let beyondGoal: [UInt32: UInt64]
  }

  /// The slot's waiting records of one response.
  struct Share {
    let batch: GroupBatch
    /// Never empty.
    var indices: ArraySlice<Int>
  }

  /// The steps of an attempt at a record of an isolated slot. No other record is handled from the first to the last.
  enum Trial {
    /// The commit that announces the attempt is in flight.
    case announced
    case granted
    /// The record was handled or has failed, and that is not committed yet.
    case finished
  }

  /// Most records that are handled ahead of the commits. After crashes, the server isolates at most that many.
  static let maxUncommitted = 1000

  /// What the server has last said.
  var state: GroupSlot
  /// New whenever the member starts again at the committed position, which it may do within one epoch.
  let incarnation: Int
  private(set) var committed: Mark
  private(set) var handled: Mark
  private(set) var read: UInt64
  private(set) var wasRead = false
  private(set) var queue: [Share] = []
  private(set) var trial: Trial?
  /// Why the record at `handled` has failed.
  private(set) var failure: RecordFailure?
  /// The record of the latest failure or trial.
  private(set) var suspect: RecordName?
  /// After a failed batch: the size of batches with the slot's records up to that position.
  var narrowed: (size: Int, through: UInt64)?
  /// While it has `lostOwner`: how many records from `committed` on are reported to the server.
  var held: Int = 0
  /// Whether a commit that ends this epoch is in flight.
  private(set) var isClosing = false
  /// Progress beyond this position passes nothing of the source. Committing it would only cause more of it.
  private var worthCommitting: UInt64 = 0

  init(_ state: GroupSlot, incarnation: Int) {
    self.state = state
    self.incarnation = incarnation
    committed = Mark(position: state.position)
    handled = committed
    read = state.position
  }

  var number: UInt32 { state.slot }
  var isActive: Bool { !state.paused && !state.release && failure == nil && !isClosing }
  var hasRecords: Bool { isActive && !queue.isEmpty }
  var hasMoved: Bool { handled.position > committed.position }
  var hasProgress: Bool { hasMoved && (committed.position < worthCommitting || state.isolated) }
  var uncommitted: Int { handled.records - committed.records }
  /// Number of records that may be handled before the next commit has succeeded.
  var credit: Int { Self.maxUncommitted - uncommitted }
  /// Number of waiting records for which it has credit.
  var startable: Int { min(credit, queue.reduce(0) { $0 + $1.indices.count }) }
  /// Whether its positions are in the queue of redriven letters, and not in the source.
  var isRedriven: Bool { state.redriveEnd > 0 }

  /// The size of the largest batch that its next record may be in.
  var batchLimit: Int {
    if state.attempts > 0, state.position == handled.position { return 1 }
    guard let narrowed, handled.position <= narrowed.through else { return .max }
    return narrowed.size
  }

  /// How many of its records a batch may have. One that was put off may be so again, which would void the work on later ones.
  var shareLimit: Int { state.putOff && state.position == handled.position ? 1 : credit }

  private var nextRecord: RecordName? {
    queue.first.flatMap { $0.batch.name(of: $0.batch.entries[$0.indices[$0.indices.startIndex]]) }
  }

  func hasUnread(before end: ReadEnd) -> Bool {
    guard isActive else { return false }
    if isRedriven { return read < state.redriveEnd }
    return read < end.goal || read < end.beyondGoal[number, default: 0]
  }

  /// - Parameter place: of this slot in the request.
  mutating func receive(_ batch: GroupBatch, place: Int) {
    guard failure == nil else { return }
    let indices = batch.entriesBySlot[place]
    wasRead = true
    read = batch.summary.positions[place]
    if !indices.isEmpty { queue.append(Share(batch: batch, indices: indices[...])) }
    if !indices.isEmpty || batch.summary.shouldCommit { worthCommitting = read }
    moveToNextRecord()
  }

  /// Counts the first records of the first share as handled, and with a `failure` the one after them as failed.
  mutating func pass(_ count: Int, failure: RecordFailure?) {
    guard count > 0 || failure != nil else { return }
    queue[0].indices.removeFirst(count)
    if queue[0].indices.isEmpty { queue.removeFirst() }
    handled.records += count
    self.failure = failure
    if failure != nil { suspect = nextRecord }
    if trial == .granted { trial = .finished }
    moveToNextRecord()
  }

  /// Takes back the success of a finished trial, whose announcement has committed the position of its record.
  mutating func failTrial(_ error: String) {
    (handled, read, queue, failure) = (committed, committed.position, [], RecordFailure(error))
  }

  private mutating func moveToNextRecord() {
    handled.position =
      queue.first.map { $0.batch.entries[$0.indices[$0.indices.startIndex]].position } ?? read
  }

  func progress(to mark: Mark) -> GroupProgress {
    var progress = GroupProgress()
    (progress.slot, progress.epoch) = (number, state.epoch)
    (progress.fromPosition, progress.toPosition) = (committed.position, mark.position)
    return progress
  }

  mutating func sent(_ progress: GroupProgress) {
    isClosing = progress.release || !progress.error.isEmpty
    if progress.attempt { (trial, suspect) = (.announced, nextRecord) }
  }

  mutating func stored(upTo mark: Mark) {
    committed = mark
    if trial == .announced { trial = .granted }
    if trial == .finished, mark.records == handled.records, failure == nil { trial = nil }
  }
}
