import Raft
import Testing

@testable import LogState

@Suite struct SeenQueueTests {
  @Test(arguments: 1...20 as ClosedRange<UInt64>)
  func `the queue finds the same least recently used producer as a full scan`(seed: UInt64) {
    var random = SeededRandom(seed: seed)
    var producers: [UInt64: ProducerTable.Producer] = [:]
    var queue = SeenQueue()
    for index in 1...600 as ClosedRange<UInt64> {
      let known = producers.keys.sorted()
      switch random.below(5) {
      case 0, 1:
        producers[index] = .init(subject: "s", name: "", epoch: 0, lastIndex: index)
        queue.add(index, at: index)
      case 2, 3:
        guard !known.isEmpty else { continue }
        producers[known[random.below(known.count)]]?.lastIndex = index
      default:
        guard !known.isEmpty else { continue }
        producers[known[random.below(known.count)]] = nil
        queue.compact(producers.count, in: producers)
      }
      let oldest = producers.min { ($0.value.lastIndex, $0.key) < ($1.value.lastIndex, $1.key) }
      #expect(queue.oldest(in: producers) == oldest?.key, "seed \(seed)")
    }
  }
}
