protocol Keyed: Sendable {
  associatedtype Key: Comparable
  var key: Key { get }
}

/// Elements in the order of their keys. A change of a shared map copies one chunk and the list of chunks, not all elements.
/// So a copy can be handed to other threads after each commit.
struct ChunkedMap<Element: Keyed>: Sendable {
  private static var chunkSize: Int { 128 }

  /// None is empty.
  private var chunks: [[Element]] = []
  private(set) var count = 0

  /// Where the element with this key is, or where it belongs. Nil if the map is empty.
  private func place(of key: Element.Key) -> (chunk: Int, position: Int, isThere: Bool)? {
    guard !chunks.isEmpty else { return nil }
    var (low, high) = (0, chunks.count - 1)
    while low < high {
      let middle = (low + high + 1) / 2
      if chunks[middle][0].key <= key { low = middle } else { high = middle - 1 }
    }
    return chunks[low].withUnsafeBufferPointer { [chunk = low] elements in
      var (low, high) = (0, elements.count)
      while low < high {
        let middle = (low + high) / 2
        if elements[middle].key < key { low = middle + 1 } else { high = middle }
      }
      return (chunk, low, low < elements.count && elements[low].key == key)
    }
  }

  subscript(key: Element.Key) -> Element? {
    guard let place = place(of: key), place.isThere else { return nil }
    return chunks[place.chunk][place.position]
  }

  /// Changes an element in place, if it exists. Its key must stay the same.
  mutating func change(_ key: Element.Key, _ body: (inout Element) -> Void) {
    guard let place = place(of: key), place.isThere else { return }
    body(&chunks[place.chunk][place.position])
  }

  /// Adds an element, unless its key exists.
  mutating func insert(_ element: Element) {
    let place = place(of: element.key)
    if place?.isThere == true { return }
    count += 1
    // An element after all others begins a new chunk, so that ascending keys leave full chunks.
    guard let (chunk, position, _) = place, position < Self.chunkSize || chunk < chunks.count - 1
    else { return chunks.append([element]) }
    chunks[chunk].insert(element, at: position)
    guard chunks[chunk].count > Self.chunkSize else { return }
    let (all, half) = (chunks[chunk], Self.chunkSize / 2)
    chunks.replaceSubrange(chunk...chunk, with: [Array(all[..<half]), Array(all[half...])])
  }

  mutating func remove(_ key: Element.Key) {
    guard let (chunk, position, isThere) = place(of: key), isThere else { return }
    count -= 1
    chunks[chunk].remove(at: position)
    // Without merging, each surviving element could keep the memory of a whole chunk.
    if chunks[chunk].isEmpty {
      chunks.remove(at: chunk)
    } else if chunk > 0, chunks[chunk - 1].count + chunks[chunk].count <= Self.chunkSize {
      let rest = chunks.remove(at: chunk)
      chunks[chunk - 1] += rest
    } else if chunks[chunk].capacity > 4 * chunks[chunk].count {
      chunks[chunk] = chunks[chunk].map(\.self)
    }
  }

  var all: FlattenSequence<[[Element]]> { chunks.joined() }

  /// Passes all elements to `body` without copying them, which is many times faster than `all`.
  @inline(__always)
  func scan(_ body: (UnsafePointer<Element>) -> Void) {
    for chunk in chunks {
      chunk.withUnsafeBufferPointer { elements in
        guard let first = elements.baseAddress else { return }
        for position in elements.indices { body(first + position) }
      }
    }
  }

  /// Passes the elements from `key` on to `body`, until it returns false.
  func forEach(from key: Element.Key, while body: (Element) -> Bool) {
    guard let (first, position, _) = place(of: key) else { return }
    for chunk in first..<chunks.count {
      guard chunks[chunk][(chunk == first ? position : 0)...].allSatisfy(body) else { return }
    }
  }
}
