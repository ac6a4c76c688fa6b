import ClusterProtocol
import CommitLog
@testable import Replication
import LogState
import Protobuf
import Raft
import TestReplicas
import Testing

@Suite struct AppendBatchTests {
  private let full = LogFailure.diskFull(file: "f")

  /// A batch with one request for each call. Its record has one byte, the number of the request.
  private func batch(_ calls: [(NotingCall, inline: Bool)]) -> AppendBatch {
    let batch = AppendBatch()
    for (number, (call, inline)) in calls.enumerated() {
      batch.add(
        [Record(value: [UInt8(truncatingIfNeeded: number)])], wantsInlineFailure: inline, for: call)
    }
    return batch
  }

  /// Gives consecutive offsets to the requests that are to be written. Returns their number.
  @discardableResult
  private func place(_ batch: AppendBatch, from offset: UInt64) -> Int {
    var count = 0
    batch.placeEach { _, _, _, _ in
      defer { count += 1 }
      return .placed(firstOffset: offset + UInt64(count), timestamp: 0)
    }
    return count
  }

  private func appended(_ offset: UInt64, isDuplicate: Bool = false) -> AppendOutcome {
    .appended(offset: offset, count: 1, term: 1, isDuplicate: isDuplicate)
  }

  /// Passes on the requests of `batch`, as one server does, and answers them with `place`, as the leader does.
  private func forward(
    _ batch: AppendBatch, permits: (String, String, String) -> Bool = { _, _, _ in true },
    maxBytes: Int = 1 << 20,
    _ place: (AppendBatch) -> Void
  ) throws {
    var message = ForwardedAppends()
    var callers: [ObjectIdentifier: UInt32] = [:]
    batch.forward(in: &message, maxBytes: maxBytes, &callers)
    let answers = Answers()
    let received = try ForwardedAppends(serialized: message.serialized())
    let leaders = try #require(
      AppendBatch(received, permits: permits) { answers.outcomes = $0 })
    #expect(leaders.isFromOtherServer)
    place(leaders)
    leaders.giveBack(term: 1)
    let outcomes = try ForwardedOutcomes(serialized: answers.outcomes.serialized())
    var rest = outcomes.outcomes[...]
    batch.settle(&rest)
    #expect(rest.isEmpty)
  }

  private final class Answers: @unchecked Sendable { var outcomes = ForwardedOutcomes() }

  @Test
  func `the leader gets the records that another server passes on, and its clients the outcomes`()
    throws
  {
    let (one, two) = (NotingCall(), NotingCall())
    let batch = AppendBatch()
    var record = Record(value: [1, 2, 3])
    record.key = [4]
    record.timestamp = 5
    let stamp = ProducerStamp(id: 6, epoch: 7, sequence: 8)
    batch.add([record, Record(value: [])], condition: .init(producer: stamp), for: one)
    batch.add([Record(value: [9])], condition: .init(expectedOffset: 0), for: two)
    batch.add([Record(value: [10])], for: one)
    var found: [[UInt8]] = []
    try forward(batch) { leaders in
      leaders.placeEach { request, condition, subject, records in
        var records = records
        while let record = records.next() { found.append(Array(record.value)) }
        if condition?.expectedOffset == 0 { return .refused(.offsetMismatch(next: 3)) }
        if let producer = condition?.producer {
          #expect(producer == stamp && subject == one.subject)
          return .duplicate(firstOffset: 20)
        }
        return .placed(firstOffset: 30, timestamp: 31)
      }
    }
    #expect(found == [[1, 2, 3], [], [9], [10]])
    #expect(batch.isSettled)
    batch.answer(term: 1)
    #expect(
      one.outcomes == [
        .appended(offset: 20, count: 2, term: 1, isDuplicate: true), appended(30),
      ])
    #expect(two.outcomes == [.failed(.offsetMismatch(next: 3))])
  }

  @Test func `requests that the last leader has not written are passed on to the next one`() throws
  {
    let call = NotingCall()
    let batch = batch([(call, false), (call, false)])
    try forward(batch) { $0.refuse(.notLeader(id: "n1", address: "a:1", term: 1)) }
    #expect(!batch.isSettled)
    try forward(batch) { place($0, from: 7) }
    batch.answer(term: 1)
    #expect(call.outcomes == [appended(7), appended(8)])
  }

  @Test func `requests that are committed stay so, even if the rest of their batch fails`() throws {
    let (one, two) = (NotingCall(), NotingCall())
    let batch = batch([(one, false), (two, false)])
    try forward(batch, maxBytes: 1) { place($0, from: 7) }
    #expect(!batch.isSettled)
    batch.refuse(.noLeader)
    batch.answer(term: 1)
    #expect(one.outcomes == [appended(7)])
    #expect(two.outcomes == [.failed(.noLeader)])
  }

  @Test func `the leader decides again whether a client may append`() throws {
    let call = NotingCall()
    let batch = batch([(call, false)])
    try forward(batch, permits: { _, _, _ in false }) { #expect(place($0, from: 0) == 0) }
    batch.answer(term: 1)
    let denied = CallerRefusal.denied(subject: call.subject, action: "produce", object: "default")
    #expect(call.outcomes == [.failed(.caller(denied))])
  }

  @Test func `a client of any server gets the leader's reason for a failure`() {
    let failures: [LogFailure] = [
      full, .outOfFiles(file: "f"), .outcomeUnknown(reason: "r"), .fenced(reason: "r"),
      .overloaded(limit: 1), .producerTooFast, .offsetMismatch(next: 2),
      .leadershipLost(term: 3, index: 4), .producer(.unknown), .producer(.notYours),
      .producer(.fenced(epoch: 5)), .producer(.gap(expected: 6)), .producer(.tooOld),
      .caller(.denied(subject: "s", action: "a", object: "o")), .caller(.tooMany(limit: 7)),
      .caller(.cancelled),
    ]
    for failure in failures {
      #expect(LogFailure(failure.forwarded) == failure)
      #expect(!failure.forwarded.isFromNonLeader)
    }
  }

  @Test func `an inconsistent message from another server is rejected`() {
    var message = ForwardedAppends()
    var request = ForwardedAppend()
    request.recordCount = 1
    message.requests = [request]
    message.callers = ["a"]
    for size in [0, 23, 24, 31] {
      message.records = [UInt8](repeating: 0, count: size)
      #expect((AppendBatch(message, permits: { _, _, _ in true }) { _ in } != nil) == (size == 24))
    }
    message.records = [255, 255, 255, 255] + [UInt8](repeating: 0, count: 20)
    #expect(AppendBatch(message, permits: { _, _, _ in true }) { _ in } == nil)
  }

  @Test func `records are read back unchanged, even after the batch's memory has grown`() {
    let call = NotingCall()
    var records: [Record] = (0..<300).map { number in
      var record = Record(
        value: [UInt8](repeating: UInt8(truncatingIfNeeded: number), count: number * 7))
      record.key = [UInt8](repeating: 1, count: number % 9)
      record.timestamp = UInt64(number)
      return record
    }
    records.append(Record(value: [UInt8](repeating: 9, count: 5 << 20)))
    let batch = AppendBatch()
    for start in stride(from: 0, to: records.count, by: 7) {
      batch.add(Array(records[start..<min(start + 7, records.count)]), for: call)
    }
    var found: [(value: [UInt8], key: [UInt8], timestamp: UInt64)] = []
    batch.placeEach { _, _, _, records in
      var records = records
      while let record = records.next() {
        found.append((Array(record.value), Array(record.key), record.timestamp))
      }
      return .placed(firstOffset: 0, timestamp: 0)
    }
    #expect(found.map(\.value) == records.map(\.value))
    #expect(found.map(\.key) == records.map(\.key))
    #expect(found.map(\.timestamp) == records.map(\.timestamp))
  }

  @Test func `a dropped request leaves nothing in the batch`() {
    let call = NotingCall()
    let batch = AppendBatch()
    batch.add([Record(value: [1])], for: call)
    let cost = batch.cost
    batch.begin()
    Record(value: [UInt8](repeating: 2, count: 1_000)).withFields { batch.add($0) }
    batch.drop()
    #expect((batch.count, batch.cost) == (1, cost))
    #expect(place(batch, from: 4) == 1)
    batch.answer(term: 1)
    #expect(call.outcomes == [appended(4)])
  }

  @Test func `after a failed request, a stream's later requests are not written`() {
    let (stream, other) = (NotingCall(), NotingCall())
    let first = batch([(stream, false)])
    let second = batch([(other, false), (stream, false), (other, false)])
    first.refuse(full)
    first.answer(term: 1)
    #expect(place(second, from: 5) == 2)
    second.answer(term: 1)
    #expect(stream.outcomes == [.failed(full), .failed(full)])
    #expect(other.outcomes == [appended(5), appended(6)])
  }

  @Test func `when a write fails, repeats of committed requests are still acknowledged`() {
    let (known, early, new) = (NotingCall(), NotingCall(), NotingCall())
    let batch = batch([(known, false), (early, false), (new, false)])
    var places: [AppendBatch.Placement] = [
      .duplicate(firstOffset: 4), .duplicate(firstOffset: 11),
      .placed(firstOffset: 12, timestamp: 0),
    ]
    batch.placeEach { _, _, _, _ in places.removeFirst() }
    batch.refuse(full, butDuplicatesBelow: { _ in 10 })
    batch.answer(term: 1)
    #expect(known.outcomes == [appended(4, isDuplicate: true)])
    #expect(early.outcomes == [.failed(full)], "the write that it repeats has failed, too")
    #expect(new.outcomes == [.failed(full)])
  }

  @Test(arguments: [true, false])
  func `a stream's repeat of a committed request is acknowledged even if its next write fails`(
    inline: Bool
  ) {
    let stream = NotingCall()
    let first = batch([(stream, inline), (stream, inline), (stream, inline)])
    var places: [AppendBatch.Placement] = [
      .duplicate(firstOffset: 4), .placed(firstOffset: 12, timestamp: 0),
      .duplicate(firstOffset: 12),
    ]
    first.placeEach { _, _, _, _ in places.removeFirst() }
    first.refuse(full, butDuplicatesBelow: { _ in 10 })
    first.answer(term: 1)
    #expect(stream.outcomes == [appended(4, isDuplicate: true), .failed(full), .failed(full)])
    // If the failure ends the call, its later requests are not written.
    #expect(place(batch([(stream, inline)]), from: 10) == (inline ? 1 : 0))
  }

  @Test func `a stream with inline failures continues after a failed request`() {
    let stream = NotingCall()
    let (first, second) = (batch([(stream, true)]), batch([(stream, true)]))
    first.refuse(full)
    first.answer(term: 1)
    #expect(place(second, from: 0) == 1)
    second.answer(term: 1)
    #expect(stream.outcomes == [.failed(full), appended(0)])
  }

  @Test func `a rejected request is answered in its place among the others`() {
    let (one, two) = (NotingCall(), NotingCall())
    let batch = batch([(one, true), (one, true), (one, true), (two, false), (two, false)])
    var number: UInt64 = 0
    batch.placeEach { [full] _, _, _, _ in
      number += 1
      return number == 2 || number == 4
        ? .refused(full) : .placed(firstOffset: number, timestamp: 0)
    }
    batch.answer(term: 1)
    #expect(one.outcomes == [appended(1), .failed(full), appended(3)])
    #expect(two.outcomes == [.failed(full), .failed(full)])
  }

  @Test func `a write's failure is reported to all requests that had not failed before`() {
    let (one, two) = (NotingCall(), NotingCall())
    batch([(one, false)]).refuse(full)
    let late = batch([(one, false), (two, false)])
    #expect(place(late, from: 0) == 1)
    late.refuse(.outcomeUnknown(reason: "r"))
    late.answer(term: 1)
    #expect(one.outcomes == [.failed(full)])
    #expect(two.outcomes == [.failed(.outcomeUnknown(reason: "r"))])
  }

  @Test(arguments: [false, true])
  func `a busy loop is noticed within 16 answers, and none overtakes an earlier one`(
    isWaiting: Bool
  ) {
    let calls = (0..<20).map { _ in NotingCall(isWaiting: isWaiting) }
    calls[0].mayRunNow = true
    let batch = batch(calls.map { ($0, inline: false) })
    place(batch, from: 0)
    let answered: Int = isWaiting ? 1 : 16
    #expect(batch.answerAtOnce(term: 1) == answered..<20)
    #expect(calls.flatMap(\.outcomes).count == answered)
  }

  @Test func `calls are answered in turn, long ones in parts, and each request once`() {
    let (stream, other) = (NotingCall(), NotingCall())
    (stream.turns, other.turns) = ([], [])
    let batch = batch(Array(repeating: (stream, true), count: 1_000) + [(other, true)])
    var number: UInt64 = 0
    batch.placeEach { [full] _, _, _, _ in
      defer { number += 1 }
      return number % 3 == 0 ? .refused(full) : .placed(firstOffset: number, timestamp: 0)
    }
    var isDone = false
    batch.answer(term: 1) { isDone = true }
    #expect(stream.outcomes.isEmpty && other.outcomes.isEmpty)

    for turn in other.turns ?? [] { turn() }
    #expect(other.outcomes == [appended(1_000)])
    for turn in stream.turns ?? [] {
      #expect(!isDone)
      let before = stream.outcomes.count
      turn()
      #expect((1...256).contains(stream.outcomes.count - before))
    }
    #expect(isDone)
    #expect(stream.outcomes == (0..<1_000).map { $0 % 3 == 0 ? .failed(full) : appended($0) })
  }

  @Test func `an empty batch is answered at once`() {
    var isDone = false
    AppendBatch().answer(term: 0) { isDone = true }
    #expect(isDone)
  }

  @Test func `a batch can be reused when its requests are answered`() {
    let batch = AppendBatch()
    for turn in 0..<3 as Range<UInt64> {
      let calls = (0..<4).map { _ in NotingCall() }
      for call in calls { batch.add([Record(value: [1])], for: call) }
      place(batch, from: turn * 4)
      batch.giveBack(term: 1)
      batch.reset()
      #expect(calls.map(\.outcomes) == (0..<4).map { [appended(turn * 4 + $0)] })
      #expect(batch.isEmpty && batch.cost == 0)
    }
  }
}
