import Serving
import Testing

import RPC

struct FairQueueTests {
  @Test func `owners take turns, and the entries of each keep their order`() {
    let queue = FairQueue<String, Int>()
    for number in 0..<1000 { queue.append(number, of: "many") }
    queue.append(5000, of: "one")
    queue.append(6000, of: "other")
    queue.append(6001, of: "other")
    #expect((0..<6).map { _ in queue.popFirst() } == [0, 5000, 6000, 1, 6001, 2])
    queue.append(5001, of: "one")
    #expect((0..<3).map { _ in queue.popFirst() } == [3, 5001, 4])
    for number in 5..<1000 { #expect(queue.popFirst() == number) }
    #expect(queue.popFirst() == nil)
  }
}
