package import ClusterProtocol

/// The consumer groups, by name. Part of the replicated state. Copies are cheap, also when one of them changes.
package struct GroupTable: Sendable, Equatable {
  /// Maximum number of groups. The other limits are for all groups together, and keep a checkpoint below its maximum size.
  package static let limit = 10_000
  package static let maxSlots = 1_000_000
  package static let maxMembers = 100_000
  package static let maxSuspects = 10_000
  package static let maxLetterRuns: Int = 200_000

  private var groups = SortedTree<ConsumerGroup>()
  /// The sums over all groups.
  package private(set) var totals = (slots: 0, members: 0, suspects: 0, letterRuns: 0)
  /// Unless it or `count` changes, members have nothing to learn. Not replicated.
  package private(set) var newestGeneration: UInt64 = 0

  package init() {}

  package init(_ states: [GroupChange]) { for state in states { apply(state) } }

  package static func == (left: GroupTable, right: GroupTable) -> Bool {
    left.all.elementsEqual(right.all)
  }

  package var count: Int { groups.count }
  package var isEmpty: Bool { groups.count == 0 }
  /// In the order of their names.
  package var all: FlattenSequence<[[ConsumerGroup]]> { groups.all }
  /// What a checkpoint stores.
  package var states: [GroupChange] { all.map { $0.change(since: nil) } }

  package subscript(name: String) -> ConsumerGroup? { groups[name] }

  /// How many groups a subject has created.
  package func count(of subject: String) -> Int {
    all.count { $0.source.origin.subject.utf8.elementsEqual(subject.utf8) }
  }

  package func memberCount(of subject: String) -> Int {
    all.reduce(0) { sum, group in
      sum + group.members.count { $0.subject.utf8.elementsEqual(subject.utf8) }
    }
  }

  /// Passes the groups after the name `after` whose names start with `prefix` to `body`, until it returns false.
  package func forEach(_ prefix: String, after: String, while body: (ConsumerGroup) -> Bool) {
    groups.forEach(from: max(prefix, after)) { group in
      group.name == after || group.name.hasPrefix(prefix) && body(group)
    }
  }

  package mutating func apply(_ change: GroupChange) {
    if change.deletes { return remove(change.name) }
    newestGeneration = max(newestGeneration, change.generation)
    addToTotals(change.name, times: -1)
    if let origin = change.origin { groups.insert(ConsumerGroup(change.name, origin)) }
    groups.change(change.name) { $0.apply(change) }
    addToTotals(change.name, times: 1)
  }

  /// Removes the groups whose only log is one of these.
  package mutating func removeAll(of logs: Set<UInt64>) {
    guard !isEmpty, !logs.isEmpty else { return }
    var names: [String] = []
    groups.scan {
      if let log = $0.pointee.source.soleLog, logs.contains(log) { names.append($0.pointee.name) }
    }
    for name in names { remove(name) }
  }

  mutating func beginHistory(_ history: UInt64) {
    newestGeneration = history
    for name in all.map(\.name) {
      addToTotals(name, times: -1)
      groups.change(name) { $0.beginHistory(history) }
      addToTotals(name, times: 1)
    }
  }

  private mutating func remove(_ name: String) {
    addToTotals(name, times: -1)
    groups.remove(name)
  }

  private mutating func addToTotals(_ name: String, times: Int) {
    guard let group = groups[name] else { return }
    totals.slots += times * group.slots.count
    totals.members += times * group.members.count
    totals.suspects += times * group.suspects.count
    totals.letterRuns += times * group.letters.runCount
  }
}
