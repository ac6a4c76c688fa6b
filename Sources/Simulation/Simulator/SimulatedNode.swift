import Bucket
import ClusterProtocol
import Raft
import CommitLog
import Replication
import SimulatedDisk

/// A simulated machine with its faults: its disk, which survives restarts, and its process while one runs.
struct SimulatedNode {
  let number: Int
  var disk: SimulatedDisk
  var replica: Replica<SimulatedDisk>?
  var keyedReader: KeyedReader?
  /// How often its timer has fired in one millisecond.
  var ticks: (millisecond: UInt64, count: Int) = (0, 0)
  var indexes: SimulatedIndexes?
  var uploader: Uploader<SimulatedDisk>?
  /// The step that the uploader's thread runs next.
  var uploadStep: UploadStep?
  /// The last entry that only the bucket had at the last check.
  var evicted: UInt64 = 0
  /// The bucket's owner number when the node has last prepared a change of its packs.
  var ownerNumber: UInt64 = 0
  /// The last entry for which another node has ever sent it to the bucket.
  var lastReferred: UInt64 = 0
  /// The entries that it had on disk before its last packing run, and the committed ones in its segments.
  var localEntries: [Range<UInt64>] = []
  var committedEntries: Range<UInt64> = 0..<0
  /// Number of process starts and stops, which identifies the current process. Events for an earlier one are dropped.
  var incarnation = 0
  /// Number of disk replacements. A node with an empty disk is a new node (rule 20).
  var generation: UInt64 = 0
  /// The disk is damaged beyond repair, and the node has refused to start.
  var isUnrepairable = false
  /// The node runs the previous version, which supports only a lower feature level.
  var isOldVersion = false
  /// The log needs a feature level that the previous version does not support.
  var needsNewVersion = false
  /// Simulated time at which the process last started, in nanoseconds.
  var began: UInt64 = 0
  /// The node has not started since it got its disk.
  var isNew = true
  /// Work queued for the disk thread. The first item is in progress.
  var diskWork: [DiskWork] = []
  /// A write has failed since the process started. The node takes no part in Raft until it restarts.
  var hasFailedDisk = false
  /// Additional nanoseconds for each item of disk work.
  var slowness: UInt64 = 0
  /// The disk finishes no work until this simulated time.
  var stalledUntil: UInt64 = 0
  /// When its disk was last slow or full during its work; nil if it never was.
  var lastDiskFault: UInt64?
  /// Whether the simulator has ever cut its power or interrupted one of its writes.
  var mayBeTorn: Bool = false
  var shortages: Shortages = Shortages()
  /// The last entry of the newest state that this process has got from a leader, ahead of its own log.
  var learnedIndex: UInt64 = 0
  /// When the clean stop of this process began.
  var stoppingSince: UInt64?
  /// The last entry with a record of the default log that this process has written and acknowledged.
  var lastAnswered: UInt64 = 0
  var heldCommands: [HeldCommand] = []
  /// The process is stopped (SIGSTOP) until this simulated time in nanoseconds.
  var pausedUntil: UInt64 = 0
  /// Simulated time of the next timer in nanoseconds.
  var timer: UInt64 = .max
  var wasLeader = false
  /// For each node to which this process has a stream, the incarnation of that node's process.
  var streams: [Int: Int] = [:]
  /// For each other node, the simulated time at which the last message of this process arrives there.
  var lastArrival: [Int: UInt64] = [:]
  /// False from a power cut until the next start.
  var isPowered = true
  var lastCommit: UInt64 = 0
  /// The commit index after the last event. It may be beyond what is applied.
  var commitIndex: UInt64 = 0
  var lastTerm: UInt64 = 0
  /// Log start in the applied state when `checkAppliedStart` last ran.
  var start = LogStart()
  /// Highest offset at which this log may start, even if the committed log start is lower. Before feature
  /// level 5, that follows from a snapshot of a node that had lost older checkpoints.
  var allowedStart: UInt64 = 0
  /// The simulator has damaged both copies of every checkpoint.
  var hasLostCheckpoints = false
  /// A retention run is queued or running.
  var isCheckingRetention = false
  /// Entries that were durable when the process ended, and must be there after the next start.
  var durableLog = DurableLog()
  /// The entries that were durable just before the simulator last damaged the end of the log.
  var damagedLog = DurableLog()
  /// Whether acknowledged entries might be missing at the log's end (doubt, rule 32) when the last process ended.
  var wasInDoubt = false
  /// The last term in which this node may have acknowledged entries that it lost; nil if not known.
  var doubtTerm: UInt64?
  /// Terms in which this process was the leader.
  var ledTerms: Set<UInt64> = []
  /// On a leader: the match index that each follower has acknowledged.
  var matches: [NodeID: KnownMatch] = [:]
  let clock: WallClock

  init(_ number: Int, _ time: SimulatedClock = SimulatedClock()) {
    self.number = number
    clock = WallClock(time)
    disk = SimulatedDisk()
  }

  var isUp: Bool { replica != nil }
  var id: NodeID { NodeID(high: generation, low: UInt64(number + 1)) }

  /// Replaces the disk by an empty one, which gives the node a new id.
  mutating func wipe() {
    disk = SimulatedDisk()
    indexes = nil
    generation += 1
    isUnrepairable = false
    isNew = true
    allowedStart = 0
    hasLostCheckpoints = false
    durableLog = DurableLog()
    damagedLog = DurableLog()
    wasInDoubt = false
  }

  /// Resets the state that belongs to the previous process.
  mutating func beginIncarnation() {
    incarnation += 1
    isNew = false
    diskWork = []
    hasFailedDisk = false
    wasLeader = false
    stoppingSince = nil
    streams = [:]
    lastArrival = [:]
    isPowered = true
    wasInDoubt = false
    doubtTerm = nil
    ledTerms = []
    matches = [:]
    lastCommit = 0
    (lastAnswered, heldCommands) = (0, [])
    lastTerm = 0
    learnedIndex = 0
    timer = .max
    start = LogStart()
    isCheckingRetention = false
  }
}

/// Index and term of the entries on a disk.
struct DurableLog {
  var log = LogTerms()
  /// Index of the last durable entry.
  var durable: UInt64 = 0

  func holds(_ index: UInt64, term: UInt64) -> Bool {
    index <= durable && (index <= log.before.index || log.term(at: index) == term)
  }
}
