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

    /// As Kafka's tools know it.
    package var name: String {
      switch self {
      case .empty: "Empty"
      case .joining: "PreparingRebalance"
      case .syncing: "CompletingRebalance"
      case .stable: "Stable"
      }
    }
  }

  package static let maxMembers = 1_024
  /// Maximum of `bytes`. A change of all members must fit into one entry.
  package static let maxBytes = 8 << 20

  /// Escaped by `KafkaGroupName`.
  package let name: String
  package private(set) var creator: String
  /// Invariant: `.empty` exactly if there are no members.
  package var phase = Phase.empty
  package private(set) var generation: Int32 = 0
  package var protocolType = ""
  package var protocolName = ""
  /// Id of the member that computes the assignments.
  package var leader = ""
  /// Time of the last use without members, by the leaders' `IdleClock`; 0 if it is unknown.
  package var idleSince: UInt64 = 0
  package var members: [KafkaMemberState] = []

  package init(_ name: String, creator: String) { (self.name, self.creator) = (name, creator) }

  var key: String { name }
  package var bytes: Int { members.reduce(0) { $0 + $1.bytes } }

  package func member(_ id: String) -> KafkaMemberState? { members.first { $0.id == id } }

  package func member(instance: String) -> KafkaMemberState? {
    instance.isEmpty ? nil : members.first { $0.instance.utf8.elementsEqual(instance.utf8) }
  }

  package mutating func beginGeneration() { generation = generation == .max ? 1 : generation + 1 }

  /// Begins a generation without members.
  package mutating func clear() {
    beginGeneration()
    (members, phase, protocolName, leader, idleSince) = ([], .empty, "", "", 0)
  }

  package func change(since old: KafkaGroup?) -> KafkaGroupChange {
    var change = KafkaGroupChange()
    (change.name, change.creator, change.phase) = (name, creator, phase.rawValue)
    (change.protocolType, change.protocolName) = (protocolType, protocolName)
    (change.generation, change.leader, change.idleSince) = (UInt32(generation), leader, idleSince)
    var before = Dictionary((old?.members ?? []).map { ($0.id, $0) }) { $1 }
    change.members = members.filter { before.removeValue(forKey: $0.id) != $0 }
    change.left = before.keys.sorted()
    return change
  }

  mutating func apply(_ change: KafkaGroupChange) {
    (creator, phase) = (change.creator, Phase(rawValue: change.phase) ?? .joining)
    (protocolType, protocolName) = (change.protocolType, change.protocolName)
    (leader, idleSince) = (change.leader, change.idleSince)
    generation = Int32(clamping: change.generation)
    let left = Set(change.left)
    var new = Dictionary(change.members.map { ($0.id, $0) }) { $1 }
    members = members.compactMap {
      left.contains($0.id) ? nil : new.removeValue(forKey: $0.id) ?? $0
    }
    members += change.members.compactMap { new.removeValue(forKey: $0.id) }
  }
}

extension KafkaMemberState {
  /// At least the serialized size.
  package var bytes: Int {
    let texts = [id, instance, subject, client, host].reduce(0) { $0 + $1.utf8.count }
    return protocols.reduce(256 + texts + assignment.count) {
      $0 + 64 + $1.name.utf8.count + $1.metadata.count
    }
  }

  /// The subscription for a protocol; nil if the member does not support it.
  package func metadata(for name: String) -> [UInt8]? {
    protocols.first { $0.name == name }?.metadata
  }
}
