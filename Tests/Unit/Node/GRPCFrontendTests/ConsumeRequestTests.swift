import LogAPI
import LogOperations
import Testing

@testable import GRPCFrontend

@Suite struct ConsumeRequestTests {
  @Test func `each start of a request has its meaning`() throws {
    var request = ConsumeRequest()
    (request.offset, request.startTimestampUnixNano, request.cursor) = (3, 5, "c")
    let cases: [(StartFrom, ReadRequest.Start)] = [
      (.offset, .offset(HistoryOffset(3, history: nil))), (.earliest, .earliest),
      (.latest, .tail(1)),
      (.next, .end), (.tail, .tail(3)), (.timestamp, .time(5)), (.cursor, .cursor("c")),
    ]
    for (start, meaning) in cases {
      request.start = start
      #expect(try request.oneLog(isStream: true).start == meaning)
    }
  }

  @Test func `unknown enum values are rejected`() {
    let changes: [(inout ConsumeRequest) -> Void] = [
      { $0.start = StartFrom(rawValue: 77) }, { $0.stop = StopAt(rawValue: 77) },
      { $0.consistency = ReadConsistency(rawValue: 9) },
    ]
    for change in changes {
      var request = ConsumeRequest()
      change(&request)
      #expect(throws: OperationError.self) { try request.oneLog(isStream: true) }
    }
  }
}
