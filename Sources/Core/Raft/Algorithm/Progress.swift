/// A follower's replication state, as seen by the leader.
struct Progress: Sendable {
  enum State: Equatable, Sendable {
    /// The leader does not know where the logs match. It sends one AppendEntries at a time.
    case probing
    /// The logs match up to `match`. The leader sends entries ahead of the responses, within the window.
    case replicating
    /// The leader has removed entries that the follower needs, and sends it a snapshot.
    case receivingSnapshot
  }

  /// An AppendEntries that the follower has not acknowledged yet.
  struct InFlight: Equatable, Sendable {
    var lastIndex: UInt64
    var bytes: Int
  }

  let node: NodeID
  /// Index of the last entry that is known to be on the follower's disk and the same as the leader's. Never decreases
  /// within a replication session; a new session starts at 0.
  var match: UInt64 = 0
  var next: UInt64
  var state = State.probing
  /// Number of the replication session. If messages may be lost, the leader starts one with a new number (rule 14).
  var session: UInt64
  /// While probing: whether the leader waits for a response before it sends the next AppendEntries.
  var isPaused = false
  var inFlight: [InFlight] = []
  var inFlightBytes = 0
  /// Random id of the follower's process, from its first response in this session; 0 = no response yet.
  var incarnation: UInt64 = 0
  /// When `match` reaches this index, the follower has all entries that it may have acknowledged before a restart.
  var completeFrom: UInt64 = .max
  /// Time of the follower's last response in this term; until the first one, the time at which replication to it began.
  var lastResponse: Instant
  /// Time at which `match` last increased or sending was resumed. If it is long ago, messages may have been lost.
  var lastAdvance: Instant
  /// Last heartbeat round that the follower responded to.
  var round: UInt64 = 0
  /// Whether the leader still has to send the latest commit index to this follower.
  var needsCommitIndex = false
  /// As in the follower's last acknowledgement.
  var waivesNotice: Bool = false
  /// As in the follower's last heartbeat response.
  var reported: Fitness = .init()

  init(_ node: NodeID, next: UInt64, session: UInt64, at now: Instant) {
    self.node = node
    self.next = next
    self.session = session
    lastResponse = now
    lastAdvance = now
  }

  mutating func sent(through index: UInt64, bytes: Int, at now: Instant) {
    if inFlight.isEmpty { lastAdvance = now }
    inFlight.append(InFlight(lastIndex: index, bytes: bytes))
    inFlightBytes += bytes
    next = index + 1
    needsCommitIndex = false
  }

  /// Handles the acknowledgement of all entries up to `index`.
  mutating func matched(_ index: UInt64, at now: Instant) {
    if index > match {
      match = index
      lastAdvance = now
    }
    next = max(next, match + 1)
    var done = 0
    while done < inFlight.count, inFlight[done].lastIndex <= index {
      inFlightBytes -= inFlight[done].bytes
      done += 1
    }
    inFlight.removeFirst(done)
    isPaused = false
    state = .replicating
  }

  /// First index to send in a new session: while replicating, the one after the last acknowledged entry, else `next`.
  var resumeIndex: UInt64 { state == .replicating ? match + 1 : next }

  /// Starts a new session. From now on, responses to messages of earlier sessions are ignored.
  mutating func restart(next: UInt64, session: UInt64, at now: Instant) {
    self.next = next
    self.session = session
    match = 0
    incarnation = 0
    state = .probing
    isPaused = false
    inFlight.removeAll()
    inFlightBytes = 0
    lastAdvance = now
  }

  func hasCapacity(_ settings: RaftSettings) -> Bool {
    switch state {
    case .probing: !isPaused
    case .replicating:
      inFlight.count < settings.windowMessages && inFlightBytes < settings.windowBytes
    case .receivingSnapshot: false
    }
  }
}
