package import ClusterProtocol

/// The groups of Kafka clients, by name. Part of the replicated state.
package struct KafkaGroupTable: Sendable, Equatable {
  package static let limit = 10_000
  /// Maximum bytes of all members and subscriptions. It also bounds the number of members.
  package static let maxBytes = 64 << 20
  package static let maxBytesPerSubject = 32 << 20

  private struct Subscriber: Comparable, Keyed {
    let topic: String
    let group: String

    var key: Subscriber { self }

    static func < (left: Self, right: Self) -> Bool {
      (left.topic, left.group) < (right.topic, right.group)
    }
  }

  private var groups = SortedTree<KafkaGroup>()
  private var subscribers: SortedTree<Subscriber> = SortedTree()
  package private(set) var bytes = 0
  /// The groups that each subject has created, its members, and their bytes. Subscriptions count for the group's creator.
  package private(set) var usage = (
    groups: SubjectCounts(), members: SubjectCounts(), bytes: SubjectCounts()
  )

  package init(_ states: [KafkaGroupChange] = []) { for state in states { apply(state) } }

  package static func == (left: Self, right: Self) -> Bool { left.all.elementsEqual(right.all) }

  package var count: Int { groups.count }
  package var isEmpty: Bool { groups.count == 0 }
  package var hasSubscriptions: Bool { subscribers.count > 0 }
  /// In the order of their names.
  package var all: [KafkaGroup] { Array(groups.all) }
  /// What a checkpoint stores.
  var states: [KafkaGroupChange] { all.map { $0.change(since: nil) } }

  package subscript(name: String) -> KafkaGroup? { groups[name] }

  /// Passes the groups after the name `after` whose names start with `prefix` to `body`, until it returns false.
  package func forEach(_ prefix: String, after: String, while body: (KafkaGroup) -> Bool) {
    groups.forEach(from: max(prefix, after)) { group in
      group.name == after || group.name.hasPrefix(prefix) && body(group)
    }
  }

  /// Whether the name of some group with a subscription to `topic` satisfies `condition`.
  package func hasSubscriber(of topic: String, where condition: (String) -> Bool) -> Bool {
    var isFound: Bool = false
    subscribers.forEach(from: Subscriber(topic: topic, group: "")) { subscriber in
      guard subscriber.topic == topic else { return false }
      isFound = condition(subscriber.group)
      return !isFound
    }
    return isFound
  }

  package mutating func apply(_ change: KafkaGroupChange) {
    let ended: [String] =
      change.deletes
      ? groups[change.name]?.subscriptions.all.map(\.topic) ?? [] : change.unsubscribed
    for topic in ended { subscribers.remove(Subscriber(topic: topic, group: change.name)) }
    let touched = change.deletes ? nil : Set(change.left + change.members.map(\.id))
    let lists = change.deletes ? nil : Set(change.matches.map(KafkaMatchTable.Key.init))
    addToUsage(change.name, members: touched, matches: lists, times: -1)
    if change.deletes { return groups.remove(change.name) }
    for new in change.subscriptions {
      subscribers.insert(Subscriber(topic: new.topic, group: change.name))
    }
    groups.insert(KafkaGroup(change.name, creator: change.creator))
    groups.change(change.name) { $0.apply(change) }
    addToUsage(change.name, members: touched, matches: lists, times: 1)
  }

  /// After a restore, members must fetch their offsets again, and have the whole retention time to come back.
  mutating func beginHistory() {
    for old in all {
      var group = old
      group.clear()
      apply(group.change(since: old))
    }
  }

  /// Nil stands for all members, or all matches.
  private mutating func addToUsage(
    _ name: String, members: Set<String>?, matches: Set<KafkaMatchTable.Key>?, times: Int
  ) {
    guard let group = groups[name] else { return }
    usage.groups.add(times, to: group.creator)
    bytes += times * group.subscriptions.bytes
    usage.bytes.add(times * group.subscriptions.bytes, to: group.creator)
    for list in matches?.compactMap({ group.matches[$0] }) ?? group.matches.all {
      let size: Int = times * list.bytes
      bytes += size
      usage.bytes.add(size, to: list.subject)
    }
    for member in members?.compactMap({ group.members[$0] }) ?? Array(group.members) {
      bytes += times * member.bytes
      usage.members.add(times, to: member.subject)
      usage.bytes.add(times * member.bytes, to: member.subject)
    }
  }
}
