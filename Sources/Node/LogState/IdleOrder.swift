/// Orders items by how long they are idle: all of them, and those of each subject.
struct IdleOrder<Item: Comparable & Sendable>: Sendable {
  private struct Age: Comparable, Keyed {
    /// Empty in the order of all items.
    let subject: [UInt8]
    let idleFrom: UInt64
    let item: Item

    var key: Age { self }

    static func < (left: Age, right: Age) -> Bool {
      left.subject == right.subject
        ? (left.idleFrom, left.item) < (right.idleFrom, right.item)
        : left.subject.lexicographicallyPrecedes(right.subject)
    }
  }

  /// Invariant: has each item once without a subject, and once with its own.
  private var ages: SortedTree<Age> = SortedTree()

  init() {}

  /// - Parameters:
  ///   - subject: empty for all.
  ///   - lowest: no item is below it.
  func idlest(of subject: String, from lowest: Item) -> Item? {
    let start: Age = Age(subject: Array(subject.utf8), idleFrom: 0, item: lowest)
    return ages.first(from: start).flatMap { $0.subject == start.subject ? $0.item : nil }
  }

  mutating func insert(_ item: Item, of subject: String, idleFrom: UInt64) {
    ages.insert(Age(subject: [], idleFrom: idleFrom, item: item))
    ages.insert(Age(subject: Array(subject.utf8), idleFrom: idleFrom, item: item))
  }

  mutating func remove(_ item: Item, of subject: String, idleFrom: UInt64) {
    ages.remove(Age(subject: [], idleFrom: idleFrom, item: item))
    ages.remove(Age(subject: Array(subject.utf8), idleFrom: idleFrom, item: item))
  }
}
