import LogAPI
import NIOCore
import Protobuf
import Testing

@testable import DistlogClient

@Suite struct MemberCoreTests {
  @Test(arguments: 1...UInt64(60))
  func `each output is stored once and in its slot's order, whatever happens to the slots`(
    seed: UInt64
  ) throws {
    var state = seed
    func random(_ count: Int) -> Int {
      state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
      return Int(state >> 33) % count
    }
    let concurrency = 1 + random(3)
    var world = MemberWorld(
      records: 100, concurrency: concurrency, batchSize: seed % 4 == 0 ? 6 : nil)
    let invalid: UInt64? = seed % 3 == 0 ? 21 : nil
    world.invalidOutput = invalid
    for _ in 0..<800 {
      switch random(200) {
      case 0: world.endSession()
      case 1...2: world.change(random(4), newEpoch: true) { $0.lostOwner = seed % 5 < 2 }
      case 3...6: world.change(random(4)) { $0.release.toggle() }
      case 7...8: world.change(random(4)) { $0.isolated = random(3) == 0 }
      case 9...39 where world.turns.count < concurrency: world.beginTurn()
      case 40...70 where !world.turns.isEmpty:
        world.endTurn(
          random(world.turns.count), handled: random(5), fails: random(8) == 0,
          padding: random(4) == 0 ? 60 : 0)
      default: try world.step([.join, .heartbeat, .read, .commit, .timer][random(5)])
      }
    }
    try world.finish()
    for slot in 0..<UInt64(4) {
      #expect(
        world.outputs.filter { $0 % 4 == slot }
          == (0..<100).filter { $0 % 4 == slot && $0 != invalid })
    }
  }

  @Test func `a slot is released only after its running turn, with that turn's progress`() throws {
    var world = MemberWorld(records: 8)
    try world.complete(.join, .read, .commit)
    world.beginTurn()
    world.change(0) { $0.release = true }
    try world.complete(.heartbeat)
    #expect(world.core.interruptions == 1 && world.requests[.commit] == nil)
    world.endTurn(handled: 2)
    try world.complete(.commit)
    #expect(world.slots.map(\.position) == [4, 5, 2, 3] && !world.slots[0].release)
  }

  @Test func `no record starts while the session may have ended`() throws {
    var world = MemberWorld(records: 8)
    try world.complete(.join, .read)
    world.now = world.now + .seconds(10)
    // This heartbeat was sent before the pause.
    try world.complete(.heartbeat)
    #expect(world.beginTurn() == nil)
    try world.complete(.heartbeat)
    #expect(world.beginTurn()?.indices.count == 8)
  }

  @Test func `no record starts while a commit of an earlier epoch is in flight`() throws {
    var world = MemberWorld(records: 8)
    try world.complete(.join, .read, .commit)
    world.beginTurn()
    world.endTurn(handled: 0, fails: true)
    world.change(0, newEpoch: true) { $0.position = 1 }  // an operator skips the record
    try world.complete(.heartbeat, .read)
    #expect(world.beginTurn() == nil)
    try world.finish()
    #expect(world.outputs.sorted() == Array(1..<8))
  }

  @Test func `a member joins again only when its handlers have returned`() throws {
    var world = MemberWorld(records: 8)
    try world.complete(.join, .read)
    world.beginTurn()
    world.endSession()
    try world.complete(.heartbeat)
    #expect(world.requests.isEmpty)
    world.endTurn()
    #expect(Array(world.requests.keys) == [.join])
  }

  @Test func `a record of an isolated slot runs alone, between two commits`() throws {
    var world = MemberWorld(records: 4, concurrency: 4)
    world.change(1) { $0.isolated = true }
    try world.complete(.join, .read)
    #expect(world.beginTurn() == nil)
    try world.complete(.commit)
    #expect(world.beginTurn()?[0].position == 1)
    world.change(2) { $0.release = true }
    try world.complete(.heartbeat, .commit)
    #expect(world.attempt == 1)
    #expect(world.beginTurn() == nil)
    world.endTurn()
    #expect(world.beginTurn() == nil)
    try world.complete(.commit)
    #expect(world.beginTurn()?[0].position == 0)
  }

  @Test func `a slow record holds up only its slot`() throws {
    var world = MemberWorld(records: 200, concurrency: 2)
    try world.complete(.join, .read)
    world.beginTurn()
    for _ in 0..<100 {
      if world.beginTurn() != nil { world.endTurn(1) }
      try world.complete(.read, .commit)
    }
    #expect(world.slots.map(\.position) == [0, 200, 200, 200])
  }

  @Test func `a member handles no more ahead of its commits than it has announced`() throws {
    var world = MemberWorld(records: 4100, readLimit: 5000)
    try world.complete(.join, .read, .commit)
    #expect(world.beginTurn()?.indices.count == 4000)
    world.endTurn()
    #expect(world.beginTurn() == nil)
    try world.complete(.commit)
    #expect(world.beginTurn()?.indices.count == 100)
  }

  @Test func `the records before a refused read are handled and committed`() throws {
    let denial = DistlogError(.server, code: "PERMISSION_DENIED", "")
    var world = MemberWorld(records: 4)
    try world.complete(.join, .read, .commit)
    world.send(.failed(.read, denial))
    try #require(world.beginTurn() != nil)
    world.endTurn()
    try world.complete(.commit, .leave)
    #expect(world.outputs == [0, 1, 2, 3] && world.failures.isEmpty)
    #expect(throws: denial) { try world.core.result?.get() }
  }

  @Test(arguments: [false, true])
  func `a member whose last output is refused leaves only if it can blame the record`(
    isIsolated: Bool
  ) throws {
    var world = MemberWorld(records: 4)
    world.invalidOutput = 1
    world.change(1) { $0.isolated = isIsolated }
    try world.complete(.join, .read, .commit)
    try #require(world.beginTurn() != nil)
    world.send(.stop(awaitsTurns: true, nil))
    world.endTurn()
    try world.complete(.commit, .commit)
    #expect(world.failures == (isIsolated ? [1] : []))
    #expect((world.requests[.leave] != nil) == isIsolated)
    #expect((world.core.result == nil) == isIsolated)
  }

  @Test(arguments: [[], [4], [5, 5]] as [[UInt64]])
  func `a response whose positions do not fit its request is an error`(positions: [UInt64]) {
    var (request, response) = (ReadGroupRequest(), ReadGroupResponse())
    (request.slots, request.positions, response.positions) = ([0], [5], positions)
    #expect(throws: DistlogError.self) { try GroupBatch(response.serialized(), answering: request) }
  }
}
