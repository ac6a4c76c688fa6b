public import NIOCore

/// A queue that serves its owners in turn (round robin). The elements of one owner stay in order.
/// Inlinable, because unspecialized code takes thousands of instructions to hash an owner.
@usableFromInline package final class FairQueue<Owner: Hashable, Element> {
  @usableFromInline final class Lane {
    @usableFromInline let owner: Owner
    @usableFromInline var elements: CircularBuffer<Element>

    @inlinable init(_ owner: Owner) {
      self.owner = owner
      self.elements = CircularBuffer<Element>()
    }
  }

  /// Invariant: both have the same lanes, and each lane has an element.
  @usableFromInline var turns: CircularBuffer<Lane> = CircularBuffer<Lane>()
  @usableFromInline var lanes: [Owner: Lane] = [:]

  package init() {}

  @inlinable package var isEmpty: Bool { lanes.isEmpty }

  @inlinable package func count(of owner: Owner) -> Int { lanes[owner]?.elements.count ?? 0 }

  @inlinable package func append(_ element: Element, of owner: Owner) {
    lane(of: owner).elements.append(element)
  }

  @inlinable package func popFirst() -> Element? {
    guard let next: Lane = turns.popFirst() else { return nil }
    let element: Element = next.elements.removeFirst()
    if next.elements.isEmpty { lanes[next.owner] = nil } else { turns.append(next) }
    return element
  }

  @inlinable func lane(of owner: Owner) -> Lane {
    if let last: Lane = turns.last, last.owner == owner { return last }
    if let known: Lane = lanes[owner] { return known }
    let added: Lane = Lane(owner)
    lanes[owner] = added
    turns.append(added)
    return added
  }
}
