package import ClusterProtocol

/// The members of a group of Kafka clients, in the order of their arrival. Finding or changing one does not visit the others.
package struct KafkaMembers: Sequence, Equatable, Sendable {
  /// Clients compare instances by their bytes.
  private struct Instance: Comparable {
    let text: String

    static func == (left: Self, right: Self) -> Bool {
      left.text.utf8.elementsEqual(right.text.utf8)
    }

    static func < (left: Self, right: Self) -> Bool {
      left.text.utf8.lexicographicallyPrecedes(right.text.utf8)
    }
  }

  /// By the number of their arrival, to which `ids` and `instances` lead.
  private var states: SortedMap<Int, KafkaMemberState> = SortedMap()
  private var ids: SortedMap<String, Int> = SortedMap()
  private var instances: SortedMap<Instance, Int> = SortedMap()
  /// How many members support each protocol.
  private var support: SortedMap<String, Int> = SortedMap()
  /// How many members hold each partition. Only a client's assignor can have given one to several.
  private var holders: SortedMap<UInt64, Int> = .init()
  private var arrivals: Int = 0
  private var rejoiningCount: Int = 0
  package private(set) var classicCount: Int = 0
  /// The number of members that are not at their target.
  package private(set) var reconcilingCount: Int = 0
  /// The sum of `KafkaMemberState.bytes`.
  package private(set) var bytes: Int = 0

  package static func == (left: Self, right: Self) -> Bool { left.elementsEqual(right) }

  package var count: Int { states.count }
  package var isEmpty: Bool { states.isEmpty }

  package func makeIterator() -> IndexingIterator<[KafkaMemberState]> {
    states.values.makeIterator()
  }

  package subscript(id: String) -> KafkaMemberState? { ids[id].flatMap { states[$0] } }

  package subscript(instance instance: String) -> KafkaMemberState? {
    instances[Instance(text: instance)].flatMap { states[$0] }
  }

  /// Whether all classic members do.
  package func allSupport(_ protocolName: String) -> Bool { support[protocolName] == classicCount }

  /// Whether some member may still use a partition, or commit for it.
  package func holds(_ partition: UInt64) -> Bool {
    rejoiningCount > 0 || holders[partition] != nil
  }

  /// Replaces the member with the same id, or adds one.
  mutating func put(_ member: KafkaMemberState) {
    let number: Int = ids[member.id] ?? arrivals
    moveHolds(from: states[number]?.consumer?.held ?? [], to: member.consumer?.held ?? [])
    if let old = states[number] {
      index(old, as: nil)
    } else {
      ids[member.id] = number
      arrivals += 1
    }
    states[number] = member
    index(member, as: number)
  }

  mutating func remove(_ id: String) {
    guard let number = ids[id].take(), let old = states[number].take() else { return }
    index(old, as: nil)
    moveHolds(from: old.consumer?.held ?? [], to: [])
  }

  private mutating func moveHolds(from old: [UInt64], to new: [UInt64]) {
    guard old != new else { return }
    let kept: Set<UInt64> = Set(old).intersection(new)
    for (partitions, sign) in [(old, -1), (new, 1)] {
      for partition in partitions where !kept.contains(partition) {
        let sum: Int = (holders[partition] ?? 0) + sign
        holders[partition] = sum == 0 ? nil : sum
      }
    }
  }

  /// - Parameter number: nil takes the member out of the indexes and sums.
  private mutating func index(_ member: KafkaMemberState, as number: Int?) {
    let sign: Int = number == nil ? -1 : 1
    bytes += sign * member.bytes
    if member.consumer?.mustRejoin == true { rejoiningCount += sign }
    if member.isClassic { classicCount += sign }
    if member.consumer?.isAtTarget == false { reconcilingCount += sign }
    if !member.instance.isEmpty { instances[Instance(text: member.instance)] = number }
    for name in Set(member.protocols.map(\.name)) {
      let sum: Int = (support[name] ?? 0) + sign
      support[name] = sum == 0 ? nil : sum
    }
  }
}
