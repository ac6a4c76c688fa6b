protocol Keyed: Sendable {
  associatedtype Key: Comparable & Sendable
  var key: Key { get }
  /// How many places after `first` a key is if none between them is missing; nil if keys are not counted.
  static func distance(from first: Key, to key: Key) -> Int?
}

extension Keyed {
  static func distance(from first: Key, to key: Key) -> Int? { nil }
}

/// Elements in the order of their keys: a B+ tree of values. A change of a shared tree copies one leaf and the way to it,
/// so a copy can be handed to other threads after each commit.
struct SortedTree<Element: Keyed>: Sendable {
  /// Either has elements or children. Only the root may be empty.
  private struct Node: Sendable {
    /// Smaller nodes are copied faster, but scatter the heap: with eight, a log took more than 1 KiB.
    static var maxSize: Int { 64 }

    var elements: [Element] = []
    /// A child has no key below its own, unless it is the first, and all its keys are below that of the next child.
    var children: [(key: Element.Key, node: Node)] = []

    var size: Int { elements.count + children.count }
    var firstKey: Element.Key { children.first?.key ?? elements[0].key }

    /// The child that has the key, or to which it belongs.
    func child(for key: Element.Key) -> Int {
      children.withUnsafeBufferPointer { children in
        var (low, high) = (0, children.count - 1)
        while low < high {
          let middle = (low + high + 1) / 2
          if children[middle].key <= key { low = middle } else { high = middle - 1 }
        }
        return low
      }
    }

    /// Where the element with this key is in a leaf, or where it belongs.
    func position(of key: Element.Key) -> (place: Int, isThere: Bool) {
      elements.withUnsafeBufferPointer { elements in
        // Elements are large: each step of the search would miss the cache.
        if !elements.isEmpty, let guess = Element.distance(from: elements[0].key, to: key),
          elements.indices.contains(guess), elements[guess].key == key
        {
          return (guess, true)
        }
        var (low, high) = (0, elements.count)
        while low < high {
          let middle = (low + high) / 2
          if elements[middle].key < key { low = middle + 1 } else { high = middle }
        }
        return (low, low < elements.count && elements[low].key == key)
      }
    }

    func find<Value>(_ key: Element.Key, _ body: (UnsafePointer<Element>) -> Value) -> Value? {
      guard children.isEmpty else { return children[child(for: key)].node.find(key, body) }
      let (place, isThere) = position(of: key)
      guard isThere else { return nil }
      return elements.withUnsafeBufferPointer { $0.baseAddress.map { body($0 + place) } }
    }

    mutating func change(_ key: Element.Key, _ body: (inout Element) -> Void) {
      guard children.isEmpty else { return children[child(for: key)].node.change(key, body) }
      let (place, isThere) = position(of: key)
      if isThere { body(&elements[place]) }
    }

    /// Adds an element whose key is new. Returns the node's new right neighbor if it had to split.
    /// - Parameter isLast: whether no node follows on this level.
    mutating func insert(_ element: Element, isLast: Bool) -> Node? {
      guard !children.isEmpty else {
        let place = position(of: element.key).place
        return Self.insert(element, into: &elements, at: place, isLast).map { Node(elements: $0) }
      }
      let place = child(for: element.key)
      guard
        let new = children[place].node.insert(
          element, isLast: isLast && place == children.count - 1)
      else { return nil }
      return Self.insert((new.firstKey, new), into: &children, at: place + 1, isLast).map {
        Node(children: $0)
      }
    }

    /// Returns the items that no longer fit.
    private static func insert<Item>(
      _ item: Item, into items: inout [Item], at place: Int, _ isLast: Bool
    ) -> [Item]? {
      // Ascending keys leave full nodes behind.
      if isLast, place == maxSize { return [item] }
      items.insert(item, at: place)
      let kept = items.count > maxSize ? items.count / 2 : items.count
      guard kept < items.count else { return nil }
      defer { items = items[..<kept].map(\.self) }
      return items[kept...].map(\.self)
    }

    /// Removes an element that exists.
    mutating func remove(_ key: Element.Key) {
      guard !children.isEmpty else {
        elements.remove(at: position(of: key).place)
        if elements.capacity > 4 * elements.count { elements = elements.map(\.self) }
        return
      }
      let place = child(for: key)
      children[place].node.remove(key)
      if children[place].node.size == 0 {
        children.remove(at: place)
      } else if place > 0, children[place - 1].node.size + children[place].node.size <= Self.maxSize
      {
        // Without merging, each surviving element could keep a node of its own on every level.
        var (key, node) = children.remove(at: place)
        if !node.children.isEmpty { node.children[0].key = key }
        let left = children[place - 1].node
        children[place - 1].node = Node(
          elements: [left.elements, node.elements].flatMap(\.self),
          children: left.children + node.children)
      }
    }

    /// Passes the leaves to `body`, from the one to which `key` belongs on, until it returns false.
    func leaves(from key: Element.Key?, while body: ([Element]) -> Bool) -> Bool {
      guard !children.isEmpty else { return body(elements) }
      let first = key.map(child) ?? 0
      return (first..<children.count).allSatisfy {
        children[$0].node.leaves(from: $0 == first ? key : nil, while: body)
      }
    }
  }

  private var root = Node()
  private(set) var count = 0

  subscript(key: Element.Key) -> Element? { root.find(key) { $0.pointee } }

  /// Looks at an element, if it exists, without copying it.
  func find<Value>(_ key: Element.Key, _ body: (UnsafePointer<Element>) -> Value) -> Value? {
    root.find(key, body)
  }

  /// Changes an element in place, if it exists. Its key must stay the same.
  mutating func change(_ key: Element.Key, _ body: (inout Element) -> Void) {
    root.change(key, body)
  }

  /// Adds an element, unless its key exists.
  mutating func insert(_ element: Element) {
    guard find(element.key, { _ in true }) == nil else { return }
    count += 1
    guard let new = root.insert(element, isLast: true) else { return }
    root = Node(children: [(root.firstKey, root), (new.firstKey, new)])
  }

  mutating func remove(_ key: Element.Key) {
    guard self[key] != nil else { return }
    count -= 1
    root.remove(key)
    while root.children.count == 1 { root = root.children[0].node }
  }

  /// Passes all elements to `body` without copying them.
  @inline(__always)
  func scan(_ body: (UnsafePointer<Element>) -> Void) {
    _ = root.leaves(from: nil) { leaf in
      leaf.withUnsafeBufferPointer { elements in
        guard let first = elements.baseAddress else { return }
        for place in elements.indices { body(first + place) }
      }
      return true
    }
  }

  var all: FlattenSequence<[[Element]]> {
    var leaves: [[Element]] = []
    _ = root.leaves(from: nil) {
      leaves.append($0)
      return true
    }
    return leaves.joined()
  }

  /// The element with this key, or else the next one.
  func first(from key: Element.Key) -> Element? {
    var found: Element?
    forEach(from: key) {
      found = $0
      return false
    }
    return found
  }

  /// The elements from `key` on, up to the first that does not match.
  func elements(from key: Element.Key, while matches: (Element) -> Bool) -> [Element] {
    var found: [Element] = []
    forEach(from: key) { element in
      guard matches(element) else { return false }
      found.append(element)
      return true
    }
    return found
  }

  /// The number of `elements(from:while:)`, if no element after those matches. Looks at one element of most leaves.
  func count(from key: Element.Key, atMost limit: Int, while matches: (Element) -> Bool) -> Int {
    var count: Int = 0
    _ = root.leaves(from: key) { leaf in
      let rest: ArraySlice<Element> = leaf[
        (count > 0 ? 0 : Node(elements: leaf).position(of: key).place)...]
      let matchesAll: Bool = rest.last.map(matches) ?? true
      count += matchesAll ? rest.count : rest.prefix(while: matches).count
      return matchesAll && count < limit
    }
    return min(count, limit)
  }

  /// Passes the elements from `key` on to `body`, until it returns false.
  func forEach(from key: Element.Key, while body: (Element) -> Bool) {
    _ = root.leaves(from: key) {
      $0[Node(elements: $0).position(of: key).place...].allSatisfy(body)
    }
  }
}
