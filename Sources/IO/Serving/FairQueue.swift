import NIOCore

/// A queue that serves its owners in turn (round robin). The elements of one owner stay in order.
package final class FairQueue<Owner: Hashable, Element> {
  private final class Lane {
    let owner: Owner
    var elements: CircularBuffer<Element>

    init(_ owner: Owner) {
      self.owner = owner
      self.elements = CircularBuffer<Element>()
    }
  }

  /// Invariant: both have the same lanes, and each lane has an element.
  private var turns: CircularBuffer<Lane> = CircularBuffer<Lane>()
  private var lanes: [Owner: Lane] = [:]

  package init() {}

  /// Stored, so that reading it runs no generic code.
  package private(set) var isEmpty: Bool = true

  package func count(of owner: Owner) -> Int { lanes[owner]?.elements.count ?? 0 }

  package func append(_ element: Element, of owner: Owner) {
    isEmpty = false
    lane(of: owner).elements.append(element)
  }

  package func popFirst() -> Element? {
    guard !isEmpty, let next: Lane = turns.popFirst() else { return nil }
    let element: Element = next.elements.removeFirst()
    if next.elements.isEmpty { lanes[next.owner] = nil } else { turns.append(next) }
    isEmpty = turns.isEmpty
    return element
  }

  /// Hashing an owner takes thousands of instructions, and there is often only one.
  private func lane(of owner: Owner) -> Lane {
    if let last: Lane = turns.last, last.owner == owner { return last }
    if let known: Lane = lanes[owner] { return known }
    let added: Lane = Lane(owner)
    lanes[owner] = added
    turns.append(added)
    return added
  }
}
