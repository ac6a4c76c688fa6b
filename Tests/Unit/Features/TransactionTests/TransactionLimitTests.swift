import ClusterProtocol
import Replication
import LogState
import Testing

@testable import TransactionCoordinator

@Suite struct TransactionLimitTests {
  private var limits = TransactionLimits(times: SequenceLimits())
  private var table = TransactionTable()

  /// The ids that are forgotten, or the limit.
  private mutating func admit(
    _ id: UInt64, _ status: TransactionChange.Status, by subject: String = "a",
    at minute: UInt64 = 0
  ) -> String {
    let now = minute * 60_000_000_000
    var change = TransactionChange()
    change.logs = [1]
    (change.id, change.producer, change.subject) = ("\(id)", id, subject)
    (change.status, change.since) = (status, now)
    do throws(TransactionFailure) {
      return try limits.admit(change, to: &table, at: now).filter(\.forgets).map(\.id).joined()
    } catch {
      if case .tooMany(let text) = error { return text }
      return "too large"
    }
  }

  @Test mutating func `only ids that are idle and not open make room for new ones`() {
    limits.ids = (3, 2)
    let early = [
      admit(1, .open), admit(2, .empty), admit(3, .empty, at: 9), admit(4, .empty, by: "b", at: 9),
    ]
    #expect(early == ["", "", "2 transactional ids of one subject", ""])
    let late = [admit(3, .empty, at: 15), admit(5, .empty, by: "c", at: 15)]
    #expect(late == ["2", "3 transactional ids"])
    #expect(table.states.map(\.id) == ["1", "3", "4"])
    limits.ids.all = 5
    let below = [admit(5, .empty, by: "c", at: 100), admit(6, .empty, by: "c", at: 10_090)]
    #expect(below == ["", "4"])
  }

  @Test mutating func `an end makes room for the next open transaction`() {
    limits.openCount.all = 2
    let answers = [
      admit(1, .open), admit(2, .open), admit(3, .open), admit(1, .aborted), admit(3, .open),
    ]
    #expect(answers == ["", "", "2 open transactions", "", ""])
    limits.bytes.all = 40
    let large = [admit(3, .open), admit(4, .empty), admit(3, .committed)]
    #expect(large == ["40 bytes in open transactions", "40 bytes of transactional ids", ""])
  }

  @Test func `offsets still move after a commit has passed their limit`() {
    var (cursors, offset) = (CursorTable(), CursorState())
    (offset.name, offset.revision) = ("kafka:g", 1)
    offset.metadata = String(repeating: String(repeating: "m", count: 1 << 20), count: 64)
    cursors.apply(offset)
    let moves = cursors.hasRoom(forOffset: offset)
    offset.metadata += "m"
    let grows = cursors.hasRoom(forOffset: offset)
    #expect(moves && !grows)
  }
}
