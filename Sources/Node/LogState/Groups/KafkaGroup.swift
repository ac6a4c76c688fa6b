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
  /// Maximum of `members.bytes`. A change of all members must fit into one entry.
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
  package private(set) var members: KafkaMembers = KafkaMembers()
  package private(set) var subscriptions: KafkaSubscriptions = KafkaSubscriptions()
  /// What was edited in this copy, so that `change` need not compare the rest. Empty in the table.
  package private(set) var editedMembers: [String] = []
  private var editedTopics: [String] = []

  package init(_ name: String, creator: String) { (self.name, self.creator) = (name, creator) }

  var key: String { name }
  package var hasConsumers: Bool { protocolType == Self.consumerType }

  /// Replaces the member with the same id, or adds one.
  package mutating func put(_ member: KafkaMemberState) {
    guard members[member.id] != member else { return }
    members.put(member)
    editedMembers.append(member.id)
  }

  package mutating func remove(member id: String) {
    members.remove(id)
    editedMembers.append(id)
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
    editedMembers += members.map(\.id)
    (members, phase, protocolName, leader, idleSince) = (KafkaMembers(), .empty, "", "", 0)
  }

  /// The change that leaves this group as it is.
  package var head: KafkaGroupChange {
    var change = KafkaGroupChange()
    (change.name, change.creator, change.phase) = (name, creator, phase.rawValue)
    (change.protocolType, change.protocolName) = (protocolType, protocolName)
    (change.generation, change.leader, change.idleSince) = (UInt32(generation), leader, idleSince)
    change.serverAssigns = serverAssigns
    return change
  }

  /// - Parameter old: the group of which this is an edited copy; nil if there is none.
  package func change(since old: KafkaGroup?) -> KafkaGroupChange {
    var change: KafkaGroupChange = head
    guard let old else {
      (change.members, change.subscriptions) = (Array(members), subscriptions.all)
      return change
    }
    var seen: Set<String> = []
    for id in editedMembers where seen.insert(id).inserted && members[id] != old.members[id] {
      if let member = members[id] { change.members.append(member) } else { change.left.append(id) }
    }
    change.left.sort()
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
    for id in change.left { members.remove(id) }
    for member in change.members { members.put(member) }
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
  /// A topic may occur twice.
  package var subscribed: [String] { matched.isEmpty ? topics : topics + matched }

  /// At least the serialized size. It does not grow on the way to the target, so no limit stops a member there.
  var bytes: Int {
    let texts: Int = (subscribed + [pattern, assignor, rack]).reduce(0) { $0 + 4 + $1.utf8.count }
    return texts + 30 * max(target.count, assigned.count + revoking.count)
  }
}
