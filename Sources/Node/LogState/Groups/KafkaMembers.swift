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
  private var arrivals: Int = 0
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

  package func allSupport(_ protocolName: String) -> Bool { support[protocolName] == count }

  /// Replaces the member with the same id, or adds one.
  mutating func put(_ member: KafkaMemberState) {
    let number: Int = ids[member.id] ?? arrivals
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
  }

  /// - Parameter number: nil takes the member out of the indexes and sums.
  private mutating func index(_ member: KafkaMemberState, as number: Int?) {
    let sign: Int = number == nil ? -1 : 1
    bytes += sign * member.bytes
    if !member.instance.isEmpty { instances[Instance(text: member.instance)] = number }
    for name in Set(member.protocols.map(\.name)) {
      let sum: Int = (support[name] ?? 0) + sign
      support[name] = sum == 0 ? nil : sum
    }
  }
}
