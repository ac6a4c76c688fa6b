package import Jobs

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
  // In generic code, a key path would be built at each call.
  package var keys: [Key] { isEmpty ? [] : pairs.all.map { $0.key } }
  package var values: [Value] { isEmpty ? [] : pairs.all.map { $0.value } }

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
    get { value(of: key) }
    set { store(newValue, as: key) }
  }

  private func value(of key: Key) -> Value? { pairs.find(key) { $0.pointee.value } }

  private mutating func store(_ value: Value?, as key: Key) {
    guard let value else { return pairs.remove(key) }
    var exists: Bool = false
    pairs.change(key) { ($0.value, exists) = (value, true) }
    if !exists { pairs.insert(Pair(key: key, value: value)) }
  }
}

// These hold millions of jobs. Other modules would call the generic code, which is many times slower.
// `@_specialize` on the subscript crashes the compiler.
extension SortedMap<UInt64, JobRetry> {
  package subscript(offset: UInt64) -> JobRetry? {
    get { value(of: offset) }
    set { store(newValue, as: offset) }
  }
}

extension SortedMap<UInt64, TakenJob> {
  package subscript(offset: UInt64) -> TakenJob? {
    get { value(of: offset) }
    set { store(newValue, as: offset) }
  }
}
