/// A dictionary in the order of its keys. A change of a copy takes logarithmic time, where `Dictionary` would copy all.
package struct SortedMap<Key: Comparable & Sendable, Value: Sendable>: Sendable {
  private struct Pair: Keyed {
    let key: Key
    var value: Value
  }

  private var pairs: SortedTree<Pair> = SortedTree()

  package init() {}

  package var count: Int { pairs.count }
  package var isEmpty: Bool { pairs.count == 0 }
  package var keys: [Key] { pairs.all.map(\.key) }
  package var values: [Value] { pairs.all.map(\.value) }

  /// The first values from `key` on.
  package func values(from key: Key, limit: Int) -> [Value] {
    var found: [Value] = []
    pairs.forEach(from: key) { pair in
      if found.count < limit { found.append(pair.value) }
      return found.count < limit
    }
    return found
  }

  package subscript(key: Key) -> Value? {
    get { pairs.find(key) { $0.pointee.value } }
    set {
      guard let newValue else { return pairs.remove(key) }
      var exists: Bool = false
      pairs.change(key) { ($0.value, exists) = (newValue, true) }
      if !exists { pairs.insert(Pair(key: key, value: newValue)) }
    }
  }
}
