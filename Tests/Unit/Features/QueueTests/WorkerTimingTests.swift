import Raft
import Testing

@testable import QueueCoordinator

struct WorkerTimingTests {
  private let began = Instant(nanoseconds: 10_000_000)
  private let committed = Instant(nanoseconds: 11_000_000)

  @Test func `once their grants are applied, the next write waits for all those workers`() {
    var timing = WorkerTiming()
    timing.wrote(grants: 100, through: 7, at: began)
    timing.wrote(grants: 0, through: 7, at: began)
    timing.applied(through: 6, requests: 0, at: committed)
    #expect(timing.nextWrite(requests: 1) == .zero)
    timing.applied(through: 7, requests: 0, at: committed)
    #expect(timing.nextWrite(requests: 99) == Instant(nanoseconds: 15_000_000))
    #expect(timing.nextWrite(requests: 100) == .zero)
  }

  @Test func `a write without grants delays no other`() {
    var timing = WorkerTiming()
    timing.wrote(grants: 0, through: 7, at: began)
    timing.applied(through: 7, requests: 0, at: committed)
    #expect(timing.nextWrite(requests: 0) == .zero)
  }
}
