import ClusterProtocol
import ReplicaAccess
import KafkaWire
import LogOperations
import NIOCore
import Raft

/// Decides which server answers for the partitions that one connection fetches (KIP-392).
///
/// A redirect is only an offer: the leader serves a client that ignores it or comes back. A follower begins each Fetch with a
/// linearizable read, and leaves all errors but denials to the leader.
final class ReplicaSelector: KafkaConnectionState {
  /// The first version of Fetch with `preferred_read_replica`.
  private static let firstVersion: Int16 = 11
  /// Between two redirects of a partition. librdkafka backs off if they come faster.
  private static let pause: TimeAmount = .seconds(61)
  /// A follower that takes longer to catch up sends its consumers back.
  private static let maxLag: TimeAmount = .seconds(1)
  private static let maxMarks: Int = 100_000
  private static let markBytes: Int = 24

  private let loop: KafkaLoop
  private let memory: ConnectionMemory
  private var hasFetched: Bool = false
  /// Hashes of the partitions that were sent to another server. They outlast the session, from which clients drop these.
  private var marks: Set<Int> = []
  private var marksExpire: NIODeadline = .distantFuture

  // Of the current request.
  private var isEnabled: Bool = false
  private var hasCaughtUp: Bool = false
  private var shares: [Int32?] = []
  private var redirects: [ObjectIdentifier: Int32] = [:]

  private init(_ loop: KafkaLoop, _ memory: ConnectionMemory) {
    self.loop = loop
    self.memory = memory
  }

  static func of(_ call: AnyKafkaCall) -> ReplicaSelector {
    call.connectionState(ReplicaSelector.self) { ReplicaSelector(call.loop, call.connectionMemory) }
  }

  /// Whether this server may answer the current request with records.
  var mayServe: Bool { hasCaughtUp ? !loop.service.isDraining : loop.isLeading }

  /// Prepares for a Fetch. Calls `done` unless the call ends before.
  func begin(_ call: AnyKafkaCall, then done: @escaping () -> Void) {
    isEnabled = loop.configuration.readsFromFollowers && call.version >= Self.firstVersion
    hasCaughtUp = false
    shares = []
    redirects = [:]
    guard isEnabled else { return done() }
    if NIODeadline.now() >= marksExpire { forgetMarks() }
    guard loop.isLeading else { return catchUp(call, then: done) }
    let current: [Int32?] = loop.readShares.current()
    // A client that ignores redirects may also connect anew for each Fetch.
    if hasFetched { shares = current }
    hasFetched = true
    done()
  }

  /// Whether the response names another server for this partition, in place of records.
  func redirect(_ partition: SessionPartition, of topic: String) -> Bool {
    guard !shares.isEmpty else { return false }
    var place: UInt = UInt(truncatingIfNeeded: partition.asked.partition)
    for byte in topic.utf8 { place &+= UInt(byte) }
    guard let broker = shares[Int(place % UInt(shares.count))], mark(partition) else {
      return false
    }
    redirects[ObjectIdentifier(partition)] = broker
    return true
  }

  /// Adds the redirect to an answer, or replaces a follower's error. Returns whether it sends the client to another server.
  func amend(_ answer: inout KafkaFetchResponse.Partition, for partition: SessionPartition) -> Bool
  {
    guard isEnabled else { return false }
    if answer.errorCode == KafkaErrorCode.none {
      answer.preferredReadReplica = redirects[ObjectIdentifier(partition)] ?? -1
      return answer.preferredReadReplica >= 0
    }
    guard answer.errorCode != .topicAuthorizationFailed, !loop.isLeading else { return false }
    answer = KafkaFetchResponse.Partition()
    answer.partitionIndex = partition.asked.partition
    // kafka-python stays with its replica after an error, and other clients may ignore a redirect. So the two take turns.
    if marks.remove(Self.key(of: partition)) == nil {
      _ = mark(partition)
      answer.errorCode = .notLeaderOrFollower
      return true
    }
    memory.count(-Self.markBytes)
    if let leader = loop.core.runner.status.leaderEntry, leader.id != loop.ownID,
      !leader.kafkaAddress.isEmpty
    {
      answer.preferredReadReplica = Int32(clamping: leader.brokerNumber)
    }
    return true
  }

  func closed() { forgetMarks() }

  private func catchUp(_ call: AnyKafkaCall, then done: @escaping () -> Void) {
    let status: RaftStatus = loop.core.runner.status
    guard !status.isStalled, !status.isCutOffFromLeader, !loop.service.isDraining else {
      return done()
    }
    // Cleared by the first outcome, so that a read that hangs does not keep the request in memory.
    var pending: (call: AnyKafkaCall, done: () -> Void)? = (call: call, done: done)
    let finish: (Bool) -> Void = { isCurrent in
      guard let waiter = pending else { return }
      pending = nil
      self.hasCaughtUp = isCurrent
      waiter.call.runFairly { if !waiter.call.isOver { waiter.done() } }
    }
    let timer: Scheduled<Void> = loop.eventLoop.assumeIsolated().scheduleTask(in: Self.maxLag) {
      finish(false)
    }
    loop.service.catchUp { refusal in
      timer.cancel()
      finish(refusal == nil)
    }
  }

  /// Returns false if the partition has a mark already, or there is no room for one.
  private func mark(_ partition: SessionPartition) -> Bool {
    let key: Int = Self.key(of: partition)
    guard !marks.contains(key), marks.count < Self.maxMarks, memory.reserve(Self.markBytes) else {
      return false
    }
    marks.insert(key)
    marksExpire = NIODeadline.now() + Self.pause
    return true
  }

  private func forgetMarks() {
    memory.count(-marks.count * Self.markBytes)
    marks = []
    marksExpire = .distantFuture
    hasFetched = false
  }

  private static func key(of partition: SessionPartition) -> Int {
    var hasher: Hasher = Hasher()
    hasher.combine(partition.topic.name)
    hasher.combine(partition.asked.partition)
    return hasher.finalize()
  }
}
