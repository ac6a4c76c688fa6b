import LogState
import Maintenance
import Raft
import CommitLog
import Replication

/// The simulation's events, ordered by time. Events at the same time keep the order in which they were added.
struct EventQueue {
  enum Event {
    /// A message reaches its receiver. Indirect because a parcel is large and the queue moves events often.
    indirect case arrives(Parcel)
    /// The Raft timer of a node expires. Ignored if the node's process has restarted since (another `incarnation`).
    case timer(node: Int, incarnation: Int)
    case diskDone(node: Int, incarnation: Int)
    indirect case readEntries(node: Int, incarnation: Int, EntryRead)
    indirect case readForCoordinator(node: Int, incarnation: Int, PendingRead)
    case nemesis(Int)
    case producer(Int)
    case reader(Int)
    case consumer(Int)
    /// A client commits a position to the cursor. `isSecond`: right after another one.
    case cursor(isSecond: Bool)
    case users(isSecond: Bool)
    case namedLogs
    case sequences
    case group
    case kafkaConsumers
    case topics
    case queues
    case keyedLogs
    case guards
    case holds
    case transactions
    case bucketTick
    indirect case bucket(node: Int, incarnation: Int, SimulatedBucket.Event)
    /// A node's compactor takes a step on its thread.
    indirect case compact(node: Int, incarnation: Int, CompactionRun)
    indirect case compacted(node: Int, incarnation: Int, CompactionResult)
    /// A client's request times out if it is not answered yet.
    case timeout(operation: UInt64)
    case start(node: Int)
    /// The process of a node is killed: the second part of the fault `isolateThenCrash`.
    case crash(node: Int, incarnation: Int, downFor: UInt64)
    /// A node loses all its links: the second part of the fault `reachThenIsolate`.
    case isolated(node: Int)
    /// Periodic check that the cluster commits entries.
    case progressCheck
    /// A machine loses power, even if no process is running.
    case powerCut(node: Int, downFor: UInt64)
    /// A node is asked to change the membership.
    case changeRequested(node: Int, incarnation: Int, Change)
    indirect case removal(PendingRemoval)
    /// A node learns that its connection to another node broke.
    case disconnected(node: Int, incarnation: Int, from: Int)
    /// A node restarts after a disk failure or for an upgrade.
    case nemesisRestart(node: Int, incarnation: Int)
    /// A retention run finished on the disk thread, and the node handles its result.
    indirect case retention(node: Int, incarnation: Int, Result<RetentionResult, CommitLogError>)
    /// The same for a packing run.
    indirect case packed(node: Int, incarnation: Int, PackingResult)
    indirect case fetch(Fetch)
    /// A node without room gets the leader's state, or learns that none comes.
    indirect case stateAnswered(node: Int, incarnation: Int, ReplicatedState?)
    /// A leader gets append requests from another node.
    indirect case forwarded(Forward)
    /// A node gets the leader's answer to such requests.
    indirect case forwardAnswered(Forward, ForwardResult)
    /// A node opens its missing streams to the others.
    case streams(node: Int, incarnation: Int)
    /// A node notices a change of its connections to another one.
    case link(node: Int, incarnation: Int, LinkEvent, of: NodeID)
    /// A node without a leader learns whether other nodes know one.
    case discovery(node: Int, incarnation: Int)
  }

  /// A heap entry. The heap moves its entries often, so the large event is not in the entry but in `slots`.
  private struct Entry {
    var time: UInt64
    var order: UInt64
    var slot: Int

    func isBefore(_ other: Entry) -> Bool {
      time == other.time ? order < other.order : time < other.time
    }
  }

  private var heap: [Entry] = []
  private var slots: [Event?] = []
  private var freeSlots: [Int] = []
  private var count: UInt64 = 0

  mutating func add(_ event: Event, at time: UInt64) {
    count += 1
    let slot: Int
    if let free = freeSlots.popLast() {
      slot = free
      slots[slot] = event
    } else {
      slot = slots.count
      slots.append(event)
    }
    rise(Entry(time: time, order: count, slot: slot))
  }

  /// Time of the next event in nanoseconds.
  var nextTime: UInt64? { heap.first?.time }

  mutating func next() -> (time: UInt64, event: Event)? {
    guard let first = heap.first else { return nil }
    let last = heap.removeLast()
    if !heap.isEmpty { sink(last) }
    freeSlots.append(first.slot)
    guard let event = slots[first.slot].take() else {
      preconditionFailure("slot \(first.slot) is empty")
    }
    return (first.time, event)
  }

  /// Adds an entry to the heap and moves it up to its position.
  private mutating func rise(_ entry: Entry) {
    heap.append(entry)
    var child = heap.count - 1
    while child > 0 {
      let parent = (child - 1) / 2
      guard entry.isBefore(heap[parent]) else { break }
      heap[child] = heap[parent]
      child = parent
    }
    heap[child] = entry
  }

  /// Replaces the first entry of the heap with `entry`, and moves that down to its position.
  private mutating func sink(_ entry: Entry) {
    var parent = 0
    while true {
      var child = 2 * parent + 1
      guard child < heap.count else { break }
      if child + 1 < heap.count, heap[child + 1].isBefore(heap[child]) { child += 1 }
      guard heap[child].isBefore(entry) else { break }
      heap[parent] = heap[child]
      parent = child
    }
    heap[parent] = entry
  }
}
