import LogState
import Testing

@Suite struct ProducerTableTests {
  private func stamp(_ sequence: UInt64, epoch: UInt32 = 0, id: UInt64 = 7) -> ProducerStamp {
    ProducerStamp(id: id, epoch: epoch, sequence: sequence)
  }

  private func table(requests: UInt64 = 0) -> ProducerTable {
    var table = ProducerTable()
    table.begin(id: 7, epoch: 0, subject: "alice", name: "", index: 7)
    for number in 0..<requests {
      table.note(stamp(number * 2), count: 2, baseOffset: 100 + number * 2, index: 8 + number)
    }
    return table
  }

  private func validate(
    _ table: ProducerTable, _ stamp: ProducerStamp, count: UInt64 = 2, as subject: String = "alice"
  ) -> ProducerTable.Verdict {
    ProducerTable.validate(
      stamp, count: count, subject: subject, log: 0, of: table.producers[stamp.id])
  }

  @Test func `requests with the next sequence number are appended`() {
    #expect(validate(table(), stamp(0)) == .append)
    #expect(validate(table(requests: 3), stamp(6)) == .append)
  }

  @Test func `a repeated request, or a part of one, gets its original offset`() {
    let table = table(requests: 3)
    #expect(validate(table, stamp(2)) == .duplicate(offset: 102))
    #expect(validate(table, stamp(3), count: 1) == .duplicate(offset: 103))
  }

  @Test func `sequence gaps, repeats that are too old, unknown producers and epochs are rejected`()
  {
    let table = table(requests: 70)
    #expect(validate(table, stamp(142)) == .refuse(.gap(expected: 140)))
    #expect(validate(table, stamp(10)) == .refuse(.tooOld))
    #expect(validate(table, stamp(0, id: 8)) == .refuse(.unknown))
    #expect(validate(table, stamp(0, epoch: 1)) == .refuse(.unknown))
  }

  @Test func `a new epoch of a producer fences the old one`() {
    var table = table(requests: 1)
    table.begin(id: 7, epoch: 1, subject: "alice", name: "", index: 20)
    #expect(validate(table, stamp(2)) == .refuse(.fenced(epoch: 1)))
    #expect(validate(table, stamp(0, epoch: 1)) == .append)
  }

  @Test func `only the subject that obtained a producer's id can use it`() {
    #expect(validate(table(), stamp(0), as: "bob") == .refuse(.notYours))
  }

  @Test func `subjects and names that look the same but have different bytes are different`() {
    let (composed, decomposed) = ("caf\u{E9}", "cafe\u{301}")
    var table = ProducerTable()
    table.begin(id: 5, epoch: 0, subject: composed, name: composed, index: 5)
    #expect(validate(table, stamp(0, id: 5), as: decomposed) == .refuse(.notYours))
    #expect(table.next(subject: decomposed, name: composed, index: 9).id == 9)
    #expect(table.next(subject: composed, name: decomposed, index: 9).id == 9)
    #expect(table.next(subject: composed, name: composed, index: 9).id == 5)
  }

  @Test func `above the limit, a subject's least recently used producer is forgotten`() {
    var table = ProducerTable()
    table.begin(id: 1, epoch: 0, subject: "bob", name: "", index: 1)
    let most = UInt64(ProducerTable.maxPerSubject)
    for id in 2...most + 1 {
      table.begin(id: id, epoch: 0, subject: "alice", name: "\(id)", index: id)
    }
    table.note(stamp(0, id: 2), count: 1, baseOffset: 0, index: most + 2)
    table.begin(id: most + 3, epoch: 0, subject: "alice", name: "", index: most + 3)
    #expect(table.producers[3] == nil && table.producers.count == Int(most) + 1)
    #expect(table.next(subject: "alice", name: "3", index: most + 4).id == most + 4)
  }

  @Test func `a producer name whose epochs are used up gets a new id`() {
    var table = ProducerTable()
    table.begin(id: 5, epoch: .max, subject: "alice", name: "orders", index: 5)
    let next = table.next(subject: "alice", name: "orders", index: 9)
    #expect(next.id == 9 && next.epoch == 0)
    table.begin(id: 9, epoch: 0, subject: "alice", name: "orders", index: 9)
    #expect(validate(table, stamp(0, epoch: .max, id: 5)) == .refuse(.unknown))
    #expect(validate(table, stamp(0, id: 9)) == .append)
    #expect(table.next(subject: "alice", name: "orders", index: 10).epoch == 1)
  }

  @Test func `a named producer keeps its id and gets a new epoch, separately for each subject`() {
    var table = ProducerTable()
    let first = table.next(subject: "alice", name: "orders", index: 5)
    #expect(first.id == 5 && first.epoch == 0)
    table.begin(id: 5, epoch: 0, subject: "alice", name: "orders", index: 5)
    let again = table.next(subject: "alice", name: "orders", index: 9)
    #expect(again.id == 5 && again.epoch == 1)
    #expect(table.next(subject: "bob", name: "orders", index: 9).id == 9)
    #expect(table.next(subject: "alice", name: "", index: 10).id == 10)
  }
}
