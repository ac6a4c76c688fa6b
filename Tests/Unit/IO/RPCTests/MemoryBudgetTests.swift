import RPC
import Synchronization
import Testing

@Suite struct MemoryBudgetTests {
  /// A budget of 1,600 bytes, and the names of the connections that it closed.
  private final class World: Sendable {
    let budget = MemoryBudget(limit: 1600)
    private let names = Mutex<[String]>([])

    var ended: [String] { names.withLock { $0 } }

    func account(_ name: String, of caller: String, isPeer: Bool = false) -> MemoryBudget.Account {
      MemoryBudget.Account(caller: caller, isPeer: isPeer) { [self] in
        names.withLock { $0.append(name) }
      }
    }
  }

  @Test func `connections get memory up to the limit, and can use it again after its release`() {
    let world = World()
    let (first, second) = (world.account("1", of: "a"), world.account("2", of: "b"))
    #expect(world.budget.lease(1000, for: first))
    #expect(world.budget.lease(600, for: second))
    #expect(world.budget.leased == 1600)
    #expect(world.budget.lease(100, for: first))
    #expect(world.budget.lease(1500, for: second))
    world.budget.count(0, for: first)
    world.budget.count(0, for: second)
    #expect(world.budget.leased == 0)
    #expect(world.ended == [])
  }

  @Test func `the connection with the most memory gets no more, and no other is closed for it`() {
    let world = World()
    let (greedy, other) = (world.account("greedy", of: "a"), world.account("other", of: "b"))
    #expect(world.budget.lease(1200, for: greedy))
    #expect(world.budget.lease(300, for: other))
    #expect(!world.budget.lease(1400, for: greedy))
    #expect(world.budget.leased == 1500)
    #expect(world.ended == [])
  }

  @Test
  func
    `who needs little gets it from the caller that holds most, however many connections that has`()
  {
    let world = World()
    let many = (0..<15).map { world.account("many \($0)", of: "greedy") }
    for (number, account) in many.enumerated() {
      #expect(world.budget.lease(number == 7 ? 110 : 100, for: account))
    }
    // The largest connection is now one of another caller, who uses less in total.
    let honest = world.account("honest", of: "b")
    #expect(world.budget.lease(90, for: honest))
    #expect(world.budget.lease(200, for: honest))
    // Afterwards a sixteenth of the budget is free: 100 bytes.
    #expect(world.budget.leased <= 1500)
    #expect(world.ended.first == "many 7")
    #expect(world.ended.count == 2)
    #expect(world.ended.allSatisfy { $0.hasPrefix("many") })
  }

  @Test func `a small request closes connections of the caller that uses the most memory in total`()
  {
    let world = World()
    let peer = world.account("peer", of: "server", isPeer: true)
    #expect(world.budget.lease(1500, for: peer))
    #expect(world.budget.lease(5000, for: peer))
    let client = world.account("client", of: "a")
    #expect(!world.budget.lease(10, for: client))
    world.budget.count(0, for: peer)
    #expect(world.budget.lease(10, for: client))
    #expect(world.ended == [])
  }

  @Test func `at the limit, the connection that uses the most memory is closed`() {
    let world = World()
    let (greedy, other) = (world.account("greedy", of: "a"), world.account("other", of: "b"))
    world.budget.count(300, for: other)
    world.budget.count(1300, for: greedy)
    #expect(world.ended == [])
    world.budget.count(1400, for: greedy)
    #expect(world.ended == ["greedy"])
    #expect(world.budget.leased == 300)
  }

  @Test func `no connection is closed if that would not free enough memory`() {
    let world = World()
    world.budget.count(2000, for: world.account("peer", of: "server", isPeer: true))
    let (first, second) = (world.account("1", of: "a"), world.account("2", of: "b"))
    world.budget.count(200, for: first)
    #expect(!world.budget.lease(100, for: second))
    #expect(world.ended == [])
    #expect(world.budget.leased == 2200)
  }
}
