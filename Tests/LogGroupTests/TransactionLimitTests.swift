import ClusterProtocol
import CommitLog
import LogGroup
import LogState
import Protobuf
import Testing

@Suite struct TransactionLimitTests {
  private var limits = SequenceLimits()
  private var table = TransactionTable()

  /// The ids that are forgotten, or the limit.
  private mutating func admit(
    _ id: UInt64, _ status: TransactionChange.Status, by subject: String = "a", at now: UInt64 = 0
  ) -> String {
    var change = TransactionChange()
    (change.id, change.producer, change.subject) = ("\(id)", id, subject)
    (change.status, change.since) = (status, now)
    do throws(TransactionLimit) {
      return try limits.admit(change, to: &table, at: now).filter(\.forgets).map(\.id).joined()
    } catch {
      return error.text
    }
  }

  @Test mutating func `only ids that are idle and not open make room for new ones`() {
    (limits.transactionalIDs, limits.transactionalIDsOfSubject, limits.window) = (3, 2, 10)
    let early = [
      admit(1, .open), admit(2, .empty), admit(3, .empty, at: 9), admit(4, .empty, by: "b", at: 9),
    ]
    #expect(early == ["", "", "2 transactional ids of one subject", ""])
    let late = [admit(3, .empty, at: 10), admit(5, .empty, by: "c", at: 10)]
    #expect(late == ["2", "3 transactional ids"])
    #expect(table.states.map(\.id) == ["1", "3", "4"])
  }

  @Test mutating func `an end makes room for the next open transaction`() {
    limits.openTransactions = 2
    let answers = [
      admit(1, .open), admit(2, .open), admit(3, .open), admit(1, .aborted), admit(3, .open),
    ]
    #expect(answers == ["", "", "2 open transactions", "", ""])
  }

  @Test func `a removal that cannot be decoded is damage`() {
    for bytes in [[0, 1, 9], [0, 1, 0x80]] as [[UInt8]] {
      var change = LogChange(of: 1)
      change.removed = bytes
      let (batch, body) = (FrameBatch(), LogChanges([change]).serialized())
      batch.append(.logs, body, behind: LogTail(), term: 1, clock: 1)
      let isValid = PendingEntry(header: batch.last, body: body).invalidRemoval == nil
      #expect(isValid == (bytes[2] == 9))
    }
  }
}
