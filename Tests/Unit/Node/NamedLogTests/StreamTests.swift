import ClusterProtocol
import CommitLog
import GRPCWire
import Raft
import TestReplicas
import Testing

@testable import Replication
@testable import LogState

@Suite struct StreamTests {
  private func group(_ count: Int = 1, idleMs: Int64 = 0) throws -> (Group, leader: Int) {
    let group = try Group(count)
    group.run(milliseconds: 2_000)
    let leader = try #require(group.leader)
    _ = group.finishUpgrade(leader)
    var write = StreamWrite()
    write.creates = LogSettings()
    write.creates?.idleMs = idleMs
    group.write(leader, write)
    return (group, leader)
  }

  private func request(of id: String, _ sequence: UInt64) -> StreamWrite {
    var write = StreamWrite()
    write.contentType = MediaType.bytes
    write.producer = StreamProducer(id, epoch: 0, sequence: sequence)
    return write
  }

  private func refusal(_ outcome: AppendOutcome?) -> StreamRefusal.Kind? {
    if case .failed(.log(.stream(let why)))? = outcome { why.kind } else { nil }
  }

  @Test
  func `the last records, the producer and the closing are one entry that survives a power cut`()
    throws
  {
    let (group, leader) = try group()
    var last = request(of: "p", 0)
    last.closes = true
    let before = group[leader].applied.position.index
    group.write(leader, last, [1, 2])
    #expect(group[leader].applied.position.index == before + 1)
    group.cutPower(leader)
    try group.start(leader)
    group.run(milliseconds: 2_000)
    #expect(refusal(group.write(leader, last, [1, 2])) == .repeated)
    #expect(refusal(group.write(leader, request(of: "p", 1), [3])) == .closed)
    let state = group[leader].applied
    #expect(state.logs["s"]?.offsets == 0..<2)
    #expect(try ReplicatedState(serialized: state.serialized()).logs == state.logs)
  }

  @Test func `a log forgets the producer that has been idle for longest`() throws {
    let (group, leader) = try group()
    for number in 0..<StreamState.maxProducers {
      group.write(leader, request(of: "\(number)", 0), [1])
    }
    group.write(leader, request(of: "0", 1), [1])
    group.write(leader, request(of: "new", 0), [1])
    #expect(refusal(group.write(leader, request(of: "0", 1), [1])) == .repeated)
    #expect(refusal(group.write(leader, request(of: "1", 1), [1])) == .gap)
  }

  @Test func `when all logs together have too many producers, each still gets its share`() {
    var table = LogTable()
    for log in 1...400 {
      table.apply(table.creation(of: "\(log)"), in: 1, at: 1)
      for number in 0..<StreamState.maxProducers {
        var change = LogChange(of: table.lastID)
        change.producer = StreamProducer("\(number)", epoch: 0, sequence: 0)
        table.apply(change, in: 1, at: 1)
      }
    }
    #expect(table["1"]?.producerCount == StreamState.maxProducers)
    #expect(table["400"]?.producerCount == 250)
  }

  @Test func `a leader that hears from nobody refuses nothing`() throws {
    let (group, leader) = try group(3)
    for node in 1...3 where node != leader { group.cutPower(node) }
    #expect(group.write(leader, request(of: "p", 5), [1]) == nil)
  }

  @Test(arguments: [true, false])
  func `a log that has expired takes no records, also before retention runs`(overHTTP: Bool) throws
  {
    let group = try Group(1)
    group.run(milliseconds: 2_000)
    let leader = try #require(group.leader)
    _ = group.finishUpgrade(leader)
    var write = StreamWrite()
    write.creates = LogSettings()
    let now = try #require(group[leader].time(at: group.now))
    write.creates?.expires = now + 1_000_000_000
    group.write(leader, write)
    group.write(leader, request(of: "p", 0), [1])
    group.run(milliseconds: 1_100)
    #expect(group[leader].applied.logs["s"]?.offsets == 0..<1)
    if overHTTP {
      #expect(group.write(leader, request(of: "p", 1), [2]) == .failed(.log(.notFound("s"))))
    } else {
      group.propose(leader, [2], to: "s")
      group.run(milliseconds: 100)
    }
    #expect(group[leader].applied.logs["s"] == nil)
  }

  @Test func `an idle log expires late, and not because the clock jumps`() throws {
    let (group, leader) = try group(idleMs: 8_000)
    var read = StreamWrite()
    read.isRead = true
    func exists(afterSeconds count: Int) throws -> Bool {
      for _ in 0..<count {
        group.run(milliseconds: 1_000)
        try group.applyRetention(leader)
      }
      return group[leader].applied.logs["s"] != nil
    }
    #expect(try exists(afterSeconds: 7))
    group.write(leader, read)
    for clock in group.clocks + group.steadyClocks { clock.now += 3_600_000_000_000 }
    #expect(try exists(afterSeconds: 8))
    #expect(try !exists(afterSeconds: 4))
  }
}
