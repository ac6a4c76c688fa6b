import ClusterProtocol
import CommitLog
import LogState
import Protobuf
import Raft
import Testing

@testable import Replication

@Suite struct PartitionTests {
  private static func settings(_ partitions: UInt32, idleMs: Int64 = 0) -> LogSettings {
    var settings = LogSettings()
    (settings.partitions, settings.idleMs) = (partitions, idleMs)
    return settings
  }

  private static func creation(_ name: String, _ partitions: UInt32) -> LogRequest {
    LogRequest(name, .create(settings(partitions), ifNotExists: false))
  }

  @Test func `after any requests a topic has all its partitions with equal settings`() {
    var (random, logs) = (SeededRandom(seed: 1), LogTable())
    var refusals = Set<PartitionRefusal>()
    for index: UInt64 in 1...2_000 {
      let settings = Self.settings(
        UInt32(random.next() % 13), idleMs: random.next() % 8 == 0 ? 5 : 0)
      let actions: [LogRequest.Action] = [
        .create(settings, ifNotExists: true), .update(settings), .close, .delete,
      ]
      let request = LogRequest(
        ["a", "ab", "a@1"][Int(random.next() % 3)], actions[Int(random.next() % 4)])
      do throws(LogRefusal) {
        for change in try request.changes(of: logs) { logs.apply(change, in: index, at: 0) }
      } catch {
        if case .partitions(_, let why) = error { refusals.insert(why) }
      }
      let topics = ["a", "ab"].compactMap { logs[$0] }
      let counts: [Int] = topics.map { max(1, Int($0.partitions)) }
      #expect(logs.count == counts.reduce(0, +), "seed 1, step \(index)")
      for (topic, count) in zip(topics, counts) {
        let found = logs.partitions(of: topic).map(\.settings)
        #expect(found == Array(repeating: topic.settings, count: count), "seed 1, step \(index)")
      }
    }
    #expect(refusals == [.alone, .plainLog, .fewer, .expiry])
  }

  @Test func `all partitions count for a subject's limit`() throws {
    var limits = SubjectLimits()
    limits.logs = 3
    let changes = try Self.creation("a", 4).changes(of: LogTable())
    #expect(throws: LogRefusal.subjectLimit("alice", limit: 3)) {
      try limits.admitting(changes, to: LogTable(), by: "alice")
    }
  }

  @Test func `large topics get entries of their own and none is split`() {
    let state = ReplicatedState(tail: LogTail(), members: [])
    let queue = LogQueue()
    for id: UInt64 in 1...3 { queue.add(Self.creation("t\(id)", 600), id) }
    let (entry, outcomes) = queue.takeEntry(after: state, clock: 0)
    #expect(entry.changes.count == 1_200)
    #expect(outcomes.map(\.id) == [1, 2])
    #expect(queue.takeAll() == [3])
  }
}
