import Synchronization
import Testing

@testable import RPC

@Suite struct ConnectionLimitTests {
  /// A limit of four connections, and the names of those that it closed.
  private final class World: Sendable {
    let limit = ConnectionLimit(4, spare: 64)
    private let names = Mutex<[String]>([])

    var ended: [String] { names.withLock { $0 } }

    func place(_ name: String, of caller: String) -> ConnectionLimit.Slot {
      ConnectionLimit.Slot(of: caller) { [self] in names.withLock { $0.append(name) } }
    }
  }

  @Test func `a caller with all connections loses idle ones to others, until they have as many`() {
    let world = World()
    let greedy = (0..<4).map { world.place("greedy \($0)", of: "a") }
    for place in greedy { #expect(world.limit.admit(place)) }
    for number in [0, 1, 3] { greedy[number].isIdle.store(false, ordering: .relaxed) }
    #expect(!world.limit.admit(world.place("greedy 4", of: "a")))
    #expect(world.limit.admit(world.place("1", of: "b")))
    #expect(world.ended == ["greedy 2"])
    // The other connections are busy, but one of them must be closed all the same.
    #expect(world.limit.admit(world.place("2", of: "b")))
    #expect(world.ended.count == 2)
    #expect(!world.limit.admit(world.place("3", of: "b")))
    #expect(!world.limit.admit(world.place("greedy 5", of: "a")))
    // A connection that was already closed does not free another place.
    world.limit.release(greedy[2])
    #expect(!world.limit.admit(world.place("4", of: "b")))
    #expect(world.ended.count == 2)
  }

  @Test func `callers with one connection each keep it`() {
    let world = World()
    let places = ["a", "b", "c", "d"].map { world.place($0, of: $0) }
    for place in places { #expect(world.limit.admit(place)) }
    #expect(!world.limit.admit(world.place("e", of: "e")))
    world.limit.release(places[1])
    #expect(world.limit.admit(world.place("e", of: "e")))
    #expect(world.ended == [])
  }
}
