import Testing

@testable import Replication

@Suite struct DueQueueTests {
  private final class Item {}

  @Test(arguments: [0, 1]) func `elements beyond the limit stay for the next time`(step: UInt64) {
    let items = (0..<5).map { _ in Item() }
    var queue = DueQueue<Int>()
    for (number, item) in items.enumerated() {
      queue.set(number, due: UInt64(number) * step, id: ObjectIdentifier(item))
    }
    let batches = (0..<3).map { _ in queue.pop(through: 9, atMost: 2) }
    #expect(batches.map(\.count) == [2, 2, 1])
    #expect(batches.joined().sorted() == Array(items.indices))
  }

  @Test func `elements come out when they are due, whatever was removed or replaced`() {
    let items = (0..<200).map { _ in Item() }
    var (queue, model) = (DueQueue<Int>(), [Int: UInt64]())
    for step in 0..<20_000 {
      // Spreads the steps over items and numbers without a pattern.
      let mixed = UInt64(step) &* 0x9E37_79B9_7F4A_7C15
      let (item, due) = (Int(mixed >> 40) % items.count, mixed >> 56)
      switch (mixed >> 20) % 16 {
      case 0:
        let popped = queue.pop(through: due / 4).map { model.removeValue(forKey: $0) ?? .max }
        #expect(popped == popped.sorted() && popped.allSatisfy { $0 <= due / 4 })
        #expect(model.values.allSatisfy { $0 > due / 4 })
      case 1...4:
        #expect(
          queue.remove(ObjectIdentifier(items[item]))
            == model.removeValue(forKey: item).map { _ in item })
      default:
        queue.set(item, due: due, id: ObjectIdentifier(items[item]))
        model[item] = due
      }
      #expect(queue.next == model.values.min())
    }
  }
}
