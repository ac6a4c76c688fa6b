import LocalServer
import ReplicaAccess
import ReplicaRunner
import Replication
import LogOperations
import Raft
import Testing

@Suite(.timeLimit(.minutes(2))) struct NoticeWaiverTests {
  @Test func `notices are waived only while writes are frequent and nobody reads`() {
    var (settings, now) = (RaftSettings(), Instant.zero)
    settings.writesBeforeWaiver = 64
    let waiver = NoticeWaiver()
    func waives(after writes: Int, everyMs gap: UInt64 = 1) -> Bool {
      var isWaived = false
      for _ in 0..<writes {
        now = now + gap * 1_000_000
        isWaived = waiver.waives(through: 7, settings, at: now)
      }
      return isWaived
    }
    var found = [waives(after: 500, everyMs: 5), waives(after: 60), waives(after: 60)]
    #expect(waiver.noteRead(at: now) == 7)
    #expect(waiver.noteRead(at: now + 100_000_000) == nil)
    found += [waives(after: 4_000), waives(after: 2_000)]
    waiver.beginRead()
    found.append(waives(after: 6_000))
    waiver.endRead(at: now)
    found += [waives(after: 4_000), waives(after: 2_000), waives(after: 1, everyMs: 1_000)]
    #expect(found == [false, false, true, false, true, false, false, true, false])
  }

  @Test func `a read waits for a waived commit, and prevents waivers until it ends`() async throws {
    try await TestServer.with { server in
      var settings = RaftSettings()
      settings.writesBeforeWaiver = 0
      let (waiver, later) = (server.group.noticeWaiver, ReplicaRunner.now() + 3_600_000_000_000)
      try await server.append(["a"], to: "default")
      let index = server.group.logs.index + 1
      #expect(waiver.waives(through: index, settings, at: later))
      let read = Task { try await server.reader("default", from: .earliest) { $0.stop = .end } }
      while waiver.waives(through: index, settings, at: later) { await Task.yield() }
      try await server.append(["b"], to: "default")
      let values = try await read.value.read()
      #expect(values == ["a", "b"])
      #expect(waiver.waives(through: index, settings, at: later))
    }
  }
}
