protocol Keyed: Sendable {
  associatedtype Key: Comparable
  var key: Key { get }
}

/// An array in pages. A change of one element of a shared array copies one page and the list of pages.
private struct PagedArray<Element: Sendable>: Sendable {
  private static var pageSize: Int { 32 }

  /// All but the last are full.
  private(set) var pages: [[Element]] = []
  private(set) var count = 0

  subscript(index: Int) -> Element {
    _read { yield pages[index / Self.pageSize][index % Self.pageSize] }
    _modify { yield &pages[index / Self.pageSize][index % Self.pageSize] }
  }

  /// Takes time in proportion to the number of elements after the range's start.
  mutating func replace(_ range: Range<Int>, with new: [Element]) {
    let first = range.lowerBound / Self.pageSize
    var rest = Array(pages[first...].joined())
    rest.replaceSubrange(
      range.lowerBound - first * Self.pageSize..<range.upperBound - first * Self.pageSize, with: new
    )
    pages[first...] =
      stride(from: 0, to: rest.count, by: Self.pageSize).map {
        Array(rest[$0...].prefix(Self.pageSize))
      }[...]
    count += new.count - range.count
  }
}

/// Elements in the order of their keys. A change of a shared map copies one chunk and the way to it, not all elements.
/// So a copy can be handed to other threads after each commit.
struct ChunkedMap<Element: Keyed>: Sendable {
  private static var chunkSize: Int { 64 }

  /// None is empty.
  private var chunks = PagedArray<[Element]>()
  private(set) var count = 0

  /// Where the element with this key is, or where it belongs. Nil if the map is empty.
  private func place(of key: Element.Key) -> (chunk: Int, position: Int, isThere: Bool)? {
    guard chunks.count > 0 else { return nil }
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
    else { return chunks.replace(chunks.count..<chunks.count, with: [[element]]) }
    chunks[chunk].insert(element, at: position)
    guard chunks[chunk].count > Self.chunkSize else { return }
    let (all, half) = (chunks[chunk], Self.chunkSize / 2)
    chunks.replace(chunk..<chunk + 1, with: [Array(all[..<half]), Array(all[half...])])
  }

  mutating func remove(_ key: Element.Key) {
    guard let (chunk, position, isThere) = place(of: key), isThere else { return }
    count -= 1
    chunks[chunk].remove(at: position)
    // Without merging, each surviving element could keep the memory of a whole chunk.
    if chunks[chunk].isEmpty {
      chunks.replace(chunk..<chunk + 1, with: [])
    } else if chunk > 0, chunks[chunk - 1].count + chunks[chunk].count <= Self.chunkSize {
      chunks.replace(chunk - 1..<chunk + 1, with: [chunks[chunk - 1] + chunks[chunk]])
    } else if chunks[chunk].capacity > 4 * chunks[chunk].count {
      chunks[chunk] = chunks[chunk].map(\.self)
    }
  }

  var all: FlattenSequence<FlattenSequence<[[[Element]]]>> { chunks.pages.joined().joined() }

  /// Passes all elements to `body` without copying them, which is many times faster than `all`.
  @inline(__always)
  func scan(_ body: (UnsafePointer<Element>) -> Void) {
    for chunk in chunks.pages.joined() {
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
