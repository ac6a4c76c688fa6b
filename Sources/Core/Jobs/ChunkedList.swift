/// A list of millions of elements that never copies them all. Each element keeps its number.
struct ChunkedList<Element: Sendable>: Sendable {
  private static var chunkSize: Int { 16_384 }

  /// Invariant: the first chunk has the element with the number `numbers.lowerBound`, at its remainder by `chunkSize`.
  private var chunks: [[Element]] = []
  private(set) var numbers: Range<Int> = 0..<0

  var first: Element? { numbers.isEmpty ? nil : self[numbers.lowerBound] }

  subscript(number: Int) -> Element {
    get { chunks[chunk(of: number)][number % Self.chunkSize] }
    set { chunks[chunk(of: number)][number % Self.chunkSize] = newValue }
  }

  mutating func append(_ element: Element) {
    if numbers.upperBound % Self.chunkSize == 0 {
      chunks.append([])
      if chunks.count > 1 { chunks[chunks.count - 1].reserveCapacity(Self.chunkSize) }
    }
    chunks[chunks.count - 1].append(element)
    numbers = numbers.lowerBound..<numbers.upperBound + 1
  }

  mutating func removeFirst() {
    numbers.removeFirst()
    if numbers.lowerBound % Self.chunkSize == 0 { chunks.removeFirst() }
  }

  mutating func removeLast() -> Element {
    numbers.removeLast()
    defer { if numbers.upperBound % Self.chunkSize == 0 { chunks.removeLast() } }
    return chunks[chunks.count - 1].removeLast()
  }

  private func chunk(of number: Int) -> Int {
    number / Self.chunkSize - numbers.lowerBound / Self.chunkSize
  }
}
