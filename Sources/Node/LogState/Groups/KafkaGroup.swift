package import ClusterProtocol

/// The replicated part of a group of Kafka clients. Its offsets are cursors.
package struct KafkaGroup: Keyed, Equatable, Sendable {
  package enum Phase: UInt32, Sendable {
    case empty
    /// Waits for all members to join again.
    case joining
    /// Has a new generation, and waits for its leader's assignments.
    case syncing
    case stable
    /// The server has yet to compute new targets.
    case assigning
    /// Some members do not have their targets yet.
    case reconciling

    /// As Kafka's tools know it.
    package var name: String {
      switch self {
      case .empty: "Empty"
      case .joining: "PreparingRebalance"
      case .syncing: "CompletingRebalance"
      case .stable: "Stable"
      case .assigning: "Assigning"
      case .reconciling: "Reconciling"
      }
    }
  }

  /// The protocol type whose subscriptions and assignments name topics.
  package static let consumerType: String = "consumer"
  package static let maxMembers = 1_024
  /// Maximum of `memberBytes`. A change of all members must fit into one entry.
  package static let maxBytes = 8 << 20

  /// Escaped by `KafkaGroupName`.
  package let name: String
  package private(set) var creator: String
  /// Invariant: `.empty` exactly if there are no members.
  package var phase = Phase.empty
  /// Whether some member speaks the protocol of KIP-848; in an empty group, whether the last one did.
  package var serverAssigns: Bool = false
  /// While the server assigns, each new epoch of a member is a new generation.
  package private(set) var generation: Int32 = 0
  package var protocolType = ""
  package var protocolName = ""
  /// Id of the member that computes the assignments.
  package var leader = ""
  /// Time of the last use without members, by the leaders' `IdleClock`; 0 if it is unknown.
  package var idleSince: UInt64 = 0
  package var settings: KafkaGroupSettings = .init()
  package private(set) var members: KafkaMembers = KafkaMembers()
  package private(set) var subscriptions: KafkaSubscriptions = KafkaSubscriptions()
  package private(set) var matches: KafkaMatchTable = .init()
  /// What was edited in this copy, so that `change` need not compare the rest. Empty in the table.
  package private(set) var editedMembers: [String] = []
  private var editedTopics: [String] = []
  private var editedMatches: [KafkaMatchTable.Key: KafkaMatches] = [:]

  package init(_ name: String, creator: String) { (self.name, self.creator) = (name, creator) }

  var key: String { name }
  package var hasConsumers: Bool { protocolType == Self.consumerType }
  package var memberBytes: Int { members.bytes + matches.bytes }
  /// Those that members have named or matched while the server assigns. A topic may occur several times.
  package var subscribedTopics: [String] {
    members.flatMap { $0.consumer?.topics ?? [] } + matches.all.flatMap(\.topics)
  }

  /// One member's part of `subscribedTopics`.
  package func topics(of member: KafkaMemberState) -> [String] {
    let (named, matched) = (member.consumer?.topics ?? [], matches.topics(of: member))
    return named.isEmpty ? matched : matched.isEmpty ? named : named + matched
  }

  /// The generation that a member's requests must state.
  package func epoch(of member: KafkaMemberState) -> UInt32 {
    member.consumer?.epoch ?? UInt32(generation)
  }

  /// Replaces the member with the same id, or adds one.
  package mutating func put(_ member: KafkaMemberState) {
    guard members[member.id] != member else { return }
    edit(member.id, member)
  }

  package mutating func remove(member id: String) { edit(id, nil) }

  /// Sets them for all members with this one's subject and expression.
  package mutating func setMatches(of member: KafkaMemberState, to topics: [String]) {
    guard let pattern = member.consumer?.pattern, !pattern.isEmpty else { return }
    let new = KafkaMatches(of: pattern, for: member.subject, topics)
    matches.put(new)
    editedMatches[.init(of: new)] = new
  }

  private mutating func edit(_ id: String, _ new: KafkaMemberState?) {
    if let last = replace(id, with: new) { setMatches(of: last, to: []) }
    editedMembers.append(id)
  }

  /// Returns the replaced member if nobody needs its matches any more.
  @discardableResult
  private mutating func replace(_ id: String, with new: KafkaMemberState?) -> KafkaMemberState? {
    let old: KafkaMemberState? = members[id]
    if let new {
      members.put(new)
      matches.count(new, times: 1)
    } else {
      members.remove(id)
    }
    guard let old, matches.count(old, times: -1) else { return nil }
    return old
  }

  /// - Parameter subscription: nil removes it.
  package mutating func setSubscription(to topic: String, _ subscription: KafkaSubscription?) {
    subscriptions[topic] = subscription
    editedTopics.append(topic)
  }

  package mutating func beginGeneration() { generation = generation == .max ? 1 : generation + 1 }

  /// Begins a generation without members.
  package mutating func clear() {
    beginGeneration()
    for member in members { remove(member: member.id) }
    (phase, protocolName, leader, idleSince) = (.empty, "", "", 0)
  }

  /// The change that leaves this group as it is.
  package var head: KafkaGroupChange {
    var change = KafkaGroupChange()
    (change.name, change.creator, change.phase) = (name, creator, phase.rawValue)
    (change.protocolType, change.protocolName) = (protocolType, protocolName)
    (change.generation, change.leader, change.idleSince) = (UInt32(generation), leader, idleSince)
    change.serverAssigns = serverAssigns
    (change.sessionMs, change.heartbeatMs) = (settings.sessionMs, settings.heartbeatMs)
    return change
  }

  /// - Parameter old: the group of which this is an edited copy; nil if there is none.
  package func change(since old: KafkaGroup?) -> KafkaGroupChange {
    var change: KafkaGroupChange = head
    guard let old else {
      (change.members, change.subscriptions) = (Array(members), subscriptions.all)
      change.matches = matches.all
      return change
    }
    var seen: Set<String> = []
    for id in editedMembers where seen.insert(id).inserted && members[id] != old.members[id] {
      if let member = members[id] { change.members.append(member) } else { change.left.append(id) }
    }
    change.left.sort()
    change.matches = editedMatches.filter { matches[$0.key] != old.matches[$0.key] }
      .sorted { $0.key < $1.key }.map(\.value)
    for topic in Set(editedTopics).sorted() where subscriptions[topic] != old.subscriptions[topic] {
      if let subscription = subscriptions[topic] {
        change.subscriptions.append(subscription)
      } else {
        change.unsubscribed.append(topic)
      }
    }
    return change
  }

  mutating func apply(_ change: KafkaGroupChange) {
    (creator, phase) = (change.creator, Phase(rawValue: change.phase) ?? .joining)
    (protocolType, protocolName) = (change.protocolType, change.protocolName)
    (leader, idleSince, serverAssigns) = (change.leader, change.idleSince, change.serverAssigns)
    generation = Int32(clamping: change.generation)
    settings = KafkaGroupSettings(in: change)
    for id in change.left { replace(id, with: nil) }
    for member in change.members { replace(member.id, with: member) }
    for list in change.matches { matches.put(list) }
    for topic in change.unsubscribed { subscriptions[topic] = nil }
    for subscription in change.subscriptions { subscriptions[subscription.topic] = subscription }
  }
}

extension KafkaMemberState {
  package var isClassic: Bool { !protocols.isEmpty }

  /// At least the serialized size.
  package var bytes: Int {
    let texts = [id, instance, subject, client, host].reduce(0) { $0 + $1.utf8.count }
    return protocols.reduce(256 + texts + assignment.count + (consumer?.bytes ?? 0)) {
      $0 + 64 + $1.name.utf8.count + $1.metadata.count
    }
  }

  /// The subscription for a protocol; nil if the member does not support it.
  package func metadata(for name: String) -> [UInt8]? {
    protocols.first { $0.name == name }?.metadata
  }
}

extension KafkaConsumerState {
  /// The partitions that no other member may get.
  package var held: [UInt64] { revoking.isEmpty ? assigned : assigned + revoking }
  package var isAtTarget: Bool { !mustRejoin && revoking.isEmpty && assigned == target }

  /// At least the serialized size. It does not grow on the way to the target, so no limit stops a member there.
  var bytes: Int {
    let texts: Int = (topics + [pattern, assignor, rack]).reduce(0) { $0 + 4 + $1.utf8.count }
    return texts + 30 * max(target.count, assigned.count + revoking.count)
  }
}
