import NIOCore

/// A queue that serves its owners in turn (round robin). The elements of one owner stay in order.
package struct FairQueue<Owner: Hashable, Element> {
  /// Queued elements by owner. Invariant: contains exactly the owners in `turns`, each with at least one element.
  private var elements: [Owner: CircularBuffer<Element>] = [:]
  private var turns = CircularBuffer<Owner>()
  /// Stored, so that reading it runs no generic code.
  package private(set) var isEmpty: Bool = true

  package init() {}

  package mutating func append(_ element: Element, of owner: Owner) {
    isEmpty = false
    if elements[owner] == nil { turns.append(owner) }
    elements[owner, default: CircularBuffer()].append(element)
  }

  package func count(of owner: Owner) -> Int { elements[owner]?.count ?? 0 }

  package mutating func popFirst() -> Element? {
    guard !isEmpty, let owner = turns.popFirst() else { return nil }
    let element = elements[owner]?.popFirst()
    if elements[owner]?.isEmpty == false {
      turns.append(owner)
    } else {
      elements[owner] = nil
      isEmpty = elements.isEmpty
    }
    return element
  }
}
