import ReplicaAccess
import Replication
import Raft
import Serving

/// The callers that wait for a command or a linearizable read. Each gets exactly one answer. A class, because a command may
/// end while it starts. Confined to one event loop.
final class PendingRequests {
  struct CommandCaller { let answer: (CommandOutcome) -> Void }
  struct Reader { let answer: (_ end: UInt64?) -> Void }

  /// Running many commands at once would block the event loop.
  static let maxRunning = 64
  /// Maximum number of queued commands of one caller; more are refused.
  static let maxQueued = 1000

  private var running: [UInt64: CommandCaller] = [:]
  /// Commands that wait for other clients: at most one for each member of a group.
  private var parked: [UInt64: CommandCaller] = [:]
  /// Commands that wait for their turn, by the caller's name in UTF-8.
  private let queued = FairQueue<[UInt8], QueuedCommand>()
  private var reads: [UInt64: Reader] = [:]
  private var nextReadsReport: ContinuousClock.Instant = .now
  /// Starts at random, so that late responses from before a restart match no new request.
  private var lastID = UInt64.random(in: 1...(1 << 61))
  private var isAbandoned = false

  var runningCount: Int { running.count }

  func queuedCount(of subject: String) -> Int {
    queued.isEmpty ? 0 : queued.count(of: Array(subject.utf8))
  }

  /// Callers take turns; commands of the server itself start at once.
  func enqueue(_ command: QueuedCommand) {
    guard let rights = command.rights, !command.isCancelled else { return begin(command) }
    if queued.isEmpty, running.count < Self.maxRunning { return begin(command) }
    let owner = Array(rights.subject.utf8)
    guard queued.count(of: owner) < Self.maxQueued else {
      return command.end(.refused(.caller(.tooMany(limit: Self.maxQueued))))
    }
    queued.append(command, of: owner)
    beginCommands()
  }

  /// Refuses a cancelled command unless it has started. It stays in the queue, as finding it would take long.
  func cancel(_ command: QueuedCommand) {
    command.isCancelled = true
    if command.rights != nil { command.end(.refused(.caller(.cancelled))) }
  }

  func beginCommands() {
    while !queued.isEmpty, running.count < Self.maxRunning, let command = queued.popFirst() {
      begin(command)
    }
  }

  func resolve(command id: UInt64, _ outcome: CommandOutcome) {
    (running.removeValue(forKey: id) ?? parked.removeValue(forKey: id))?.answer(outcome)
  }

  func park(command id: UInt64) { parked[id] = running.removeValue(forKey: id) }

  /// Returns the read's id; nil if the reader has its answer already.
  func add(_ reader: Reader) -> UInt64? {
    guard !isAbandoned else {
      reader.answer(nil)
      return nil
    }
    lastID += 1
    reads[lastID] = reader
    return lastID
  }

  func resolve(read id: UInt64, end: UInt64?) {
    reads.removeValue(forKey: id)?.answer(end)
  }

  /// Whether more than `limit` reads wait. True at most once a minute.
  func shouldReportReads(over limit: Int) -> Bool {
    guard reads.count > limit, nextReadsReport <= .now else { return false }
    nextReadsReport = .now + .seconds(60)
    return true
  }

  /// Ends all requests, and refuses later ones. Commands that have started get the outcome "unknown".
  func abandon(term: UInt64, index: UInt64) {
    isAbandoned = true
    for id in running.keys { resolve(command: id, .unknown(term: term, index: index)) }
    for id in parked.keys { resolve(command: id, .unknown(term: term, index: index)) }
    for id in reads.keys { resolve(read: id, end: nil) }
    beginCommands()
  }

  /// Starts a command whose turn has come, or refuses it.
  private func begin(_ command: QueuedCommand) {
    guard let caller = command.caller else { return }
    if isAbandoned { return command.end(.refused(.raft(.notLeader(nil)))) }
    if let refusal = command.refusal { return command.end(.refused(.caller(refusal))) }
    command.caller = nil
    lastID += 1
    running[lastID] = caller
    command.begin(lastID)
  }
}
