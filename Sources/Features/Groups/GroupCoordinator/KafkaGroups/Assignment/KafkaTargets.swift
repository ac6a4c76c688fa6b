import ClusterProtocol
import LogState
import Raft

/// Decides when the members of one group get new targets, and computes them. Only the leader's memory has it.
struct KafkaTargets {
  /// The partitions that a step may divide. It postpones the others.
  enum Scope {
    case all
    /// Those that have been in a target, and so within the limits.
    case previous
    case nothing
  }

  /// The pause after a computation, in nanoseconds for each partition and subscribed topic. Members that come meanwhile
  /// share the next one, so the start of a large group does not take quadratic time.
  private static let pausePerItem: UInt64 = 20_000
  /// Up to so many items need no pause.
  private static let fewItems: Int = 500
  /// After targets that have exceeded a limit, in nanoseconds.
  private static let retryPause: UInt64 = 5_000_000_000

  /// When `update` must be called.
  private(set) var due: Instant = .never
  /// The partitions of each subscribed topic, as of the last update.
  private(set) var topics: [String: [UInt64]] = [:]
  private var pauseEnd: Instant?
  /// The partitions of the members that had left before the last computation. A member that returns gets these first.
  private var inherited: Set<UInt64> = []

  mutating func schedule(at now: Instant) { due = max(now, pauseEnd ?? now) }

  mutating func postpone(at now: Instant) {
    due = max(now + Self.retryPause, pauseEnd ?? now)
    pauseEnd = due
  }

  /// A computation needs its pause also if its step is discarded.
  mutating func keepPause(of discarded: KafkaTargets) {
    pauseEnd = discarded.pauseEnd ?? pauseEnd
  }

  /// Whether a subscribed topic was created, deleted or enlarged.
  func areOutdated(by logs: LogTable) -> Bool {
    topics.contains { !logs.topic($0.key, stillHas: $0.value) }
  }

  /// Returns the number of items that it has visited.
  mutating func update(
    _ group: inout KafkaGroup, _ logs: LogTable, addsPartitions: Bool, at now: Instant
  ) -> Int {
    // A static member keeps its rank, and so its ranges, when it restarts.
    let all: [KafkaMemberState] = Array(group.members)
    let members: [KafkaMemberState] =
      all.filter { !$0.instance.isEmpty }.sorted {
        $0.instance.utf8.lexicographicallyPrecedes($1.instance.utf8)
      }
      + all.filter(\.instance.isEmpty)
    let inputs: [KafkaAssignor.Member] = members.map { [inherited] member in
      .init(
        topics: group.topics(of: member), partitions: member.consumer?.target ?? [],
        used: member.consumer?.assigned.filter { !inherited.contains($0) } ?? [],
        isStatic: !member.instance.isEmpty)
    }
    let targets: [UInt64] = inputs.flatMap(\.partitions)
    let known: [String: [UInt64]] = exchange(&topics, with: [:])
    for topic in inputs.lazy.flatMap(\.topics) where topics[topic] == nil {
      let old: [UInt64] = known[topic] ?? []
      topics[topic] = logs.topic(topic, stillHas: old) ? old : logs.ids(ofTopic: topic)
    }
    if !addsPartitions {
      let previous: Set<UInt64> = Set(known.values.joined()).union(targets)
      topics = topics.mapValues { $0.filter(previous.contains) }
    }
    let partitions: [UInt64] = topics.values.flatMap { $0 }
    let items: Int = inputs.reduce(partitions.count) { $0 + 1 + $1.topics.count }
    (due, pauseEnd) = (
      .never, items > Self.fewItems ? now + UInt64(items) * Self.pausePerItem : nil
    )
    let assignor = KafkaAssignor(preferredBy: members.compactMap(\.consumer?.assignor))
    group.protocolName = assignor.rawValue
    // A new leader keeps the targets that it finds, and so does a takeover.
    guard
      group.phase == .assigning || partitions.count != targets.count
        || Set(partitions) != Set(targets)
    else { return items }
    inherited = Set(known.values.joined()).subtracting(targets)
    for (var member, target) in zip(members, assignor.assign(topics, to: inputs))
    where member.consumer?.target != target {
      member.consumer?.target = target
      group.put(member)
    }
    group.phase = .reconciling
    return items
  }
}
