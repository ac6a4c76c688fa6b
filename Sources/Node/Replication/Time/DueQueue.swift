/// Elements in the order of a number at which they are due, such as an offset or a time. A binary heap that knows where
/// each element is, so that removing one takes logarithmic time, too.
///
/// Inlinable, because generic code takes several times as long to move an element.
@usableFromInline package struct DueQueue<Element> {
  @usableFromInline var heap: [(due: UInt64, id: ObjectIdentifier, element: Element)] = []
  @usableFromInline var places: [ObjectIdentifier: Int] = [:]

  @usableFromInline package init() {}

  package var isEmpty: Bool { heap.isEmpty }
  /// The lowest number of any element.
  @inlinable package var next: UInt64? { heap.first?.due }

  /// Adds an element, or replaces the one with this id.
  @inlinable package mutating func set(_ element: Element, due: UInt64, id: ObjectIdentifier) {
    remove(id)
    heap.append((due, id, element))
    restoreOrder(at: heap.count - 1)
  }

  @discardableResult
  @inlinable package mutating func remove(_ id: ObjectIdentifier) -> Element? {
    guard let place = places.removeValue(forKey: id) else { return nil }
    heap.swapAt(place, heap.count - 1)
    let removed = heap.removeLast()
    if place < heap.count { restoreOrder(at: place) }
    return removed.element
  }

  /// Removes and returns the elements that are due at `limit` or before, in order.
  @inlinable package mutating func pop(through limit: UInt64, atMost most: Int = .max) -> [Element]
  {
    // The followers of a log all wait for the same record.
    if let next, next <= limit, heap.count <= most, heap.allSatisfy({ $0.due == next }) {
      defer { self = DueQueue() }
      return heap.map { $0.element }
    }
    var found: [Element] = []
    while found.count < most, let id = next ?? 0 <= limit ? heap.first?.id : nil,
      let element = remove(id)
    {
      found.append(element)
    }
    return found
  }

  /// Moves the element at `start` up or down to where it belongs.
  @inlinable mutating func restoreOrder(at start: Int) {
    var place = start
    func move(to other: Int) {
      heap.swapAt(place, other)
      places[heap[place].id] = place
      place = other
    }
    while place > 0, heap[place].due < heap[(place - 1) / 2].due { move(to: (place - 1) / 2) }
    while case var child = 2 * place + 1, child < heap.count {
      if child + 1 < heap.count, heap[child + 1].due < heap[child].due { child += 1 }
      guard heap[child].due < heap[place].due else { break }
      move(to: child)
    }
    places[heap[place].id] = place
  }
}
