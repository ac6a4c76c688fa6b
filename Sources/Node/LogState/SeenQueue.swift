/// A min-heap that finds the producer that has been idle for longest, without scanning all producers.
///
/// The heap is not updated when a producer sends again. Instead, an outdated entry moves down when it reaches the top,
/// and the entry of a removed producer is dropped.
struct SeenQueue: Sendable {
  private struct Entry: Sendable {
    var index: UInt64
    var id: UInt64

    func isBefore(_ other: Entry) -> Bool { (index, id) < (other.index, other.id) }
  }

  private var heap: [Entry] = []

  mutating func add(_ id: UInt64, at index: UInt64) {
    var place = heap.count
    let entry = Entry(index: index, id: id)
    heap.append(entry)
    while place > 0, entry.isBefore(heap[(place - 1) / 2]) {
      heap[place] = heap[(place - 1) / 2]
      place = (place - 1) / 2
    }
    heap[place] = entry
  }

  /// The id of the producer in `producers` that has been idle for longest.
  mutating func oldest(in producers: [UInt64: ProducerTable.Producer]) -> UInt64? {
    while let top = heap.first {
      guard let producer = producers[top.id] else {
        let last = heap.removeLast()
        if !heap.isEmpty { siftDown(last) }
        continue
      }
      if producer.lastIndex == top.index { return top.id }
      siftDown(Entry(index: producer.lastIndex, id: top.id))
    }
    return nil
  }

  /// Drops the entries of removed producers when they outnumber those of the `count` remaining ones.
  mutating func compact(_ count: Int, in producers: [UInt64: ProducerTable.Producer]) {
    guard heap.count > 2 * count + 64 else { return }
    let left = heap.filter { producers[$0.id] != nil }
    heap = []
    for entry in left { add(entry.id, at: entry.index) }
  }

  /// Replaces the top entry and restores the heap order.
  private mutating func siftDown(_ entry: Entry) {
    var place = 0
    while 2 * place + 1 < heap.count {
      var child = 2 * place + 1
      if child + 1 < heap.count, heap[child + 1].isBefore(heap[child]) { child += 1 }
      guard heap[child].isBefore(entry) else { break }
      heap[place] = heap[child]
      place = child
    }
    heap[place] = entry
  }
}
