import GRPCWire
import LogAPI
import Testing

@testable import LogOperations

@Suite struct ConsumePlanTests {
  private let available: Range<UInt64> = 10..<20

  private func plan(_ change: (inout ConsumeRequest) -> Void) throws(Status) -> ConsumePlan {
    var request = ConsumeRequest()
    change(&request)
    return try ConsumePlan(request, available: available)
  }

  private func start(_ change: (inout ConsumeRequest) -> Void) -> ConsumePlan.Start? {
    try? plan(change).start
  }

  @Test func `each start position is resolved against the log's current range`() {
    #expect(start { $0.offset = 12 } == .at(12))
    #expect(start { $0.start = .earliest } == .at(10))
    #expect(start { $0.start = .latest } == .at(19))
    #expect(start { $0.start = .next } == .at(20))
    #expect(
      start {
        $0.start = .tail
        $0.offset = 3
      } == .at(17))
    #expect(
      start {
        $0.start = .tail
        $0.offset = 300
      } == .at(10))
    #expect(
      start {
        $0.start = .timestamp
        $0.startTimestampUnixNano = 5
      } == .timestamp(5))
  }

  @Test func `in an empty log, latest means the next offset`() throws {
    var request = ConsumeRequest()
    request.start = .latest
    #expect(try ConsumePlan(request, available: 7..<7).start == .at(7))
  }

  @Test func `an offset below the log's start fails, or skips ahead and reports how many are lost`()
    throws
  {
    #expect(throws: Status.self) { try plan { $0.offset = 3 } }
    let earliest = try plan {
      $0.offset = 3
      $0.onTruncated = .earliest
    }
    #expect(earliest.start == .at(10))
    #expect(earliest.lost == 7)
    let next = try plan {
      $0.offset = 3
      $0.onTruncated = .next
    }
    #expect(next.start == .at(20))
    #expect(next.lost == 17)
  }

  @Test func `a stop at the end means the log's end when the call starts`() throws {
    #expect(
      try plan {
        $0.stop = .end; $0.offset = 10
      }.stopOffset == 20)
  }

  @Test func `unknown enum values and unknown logs are rejected`() {
    let refusals: [(inout ConsumeRequest) -> Void] = [
      { $0.start = StartFrom(rawValue: 77) }, { $0.stop = StopAt(rawValue: 77) },
      { $0.consistency = ReadConsistency(rawValue: 9) },
      { $0.onTruncated = OnTruncated(rawValue: 9) }, { $0.log = "other" },
    ]
    for change in refusals {
      #expect(throws: Status.self) { try plan(change) }
    }
  }
}
