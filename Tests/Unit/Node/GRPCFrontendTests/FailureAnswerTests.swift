import GRPCWire
import LogAPI
import Replication
import LogState
import Protobuf
import Testing

@testable import GRPCFrontend

struct FailureAnswerTests {
  @Test func `requests with the same failure share one encoded response`() throws {
    var answers = FailureAnswers()
    func address(_ failure: LogFailure) -> UnsafeRawPointer? {
      answers.answer(failure).withUnsafeBytes { $0.baseAddress }
    }
    let (first, second) = (address(.offsetMismatch(next: 1)), address(.producer(.tooOld)))
    #expect(first != second)
    #expect(address(.offsetMismatch(next: 1)) == first)
    #expect(address(.producer(.tooOld)) == second)
  }

  @Test func `each failure has its own response, however many failures there are`() throws {
    var answers = FailureAnswers()
    for next in (0..<200 as Range<UInt64>).map({ $0 % 150 }) {
      let answer = try ProduceResponse(serialized: answers.answer(.offsetMismatch(next: next)))
      #expect(answer.failure == Failure(Status(LogFailure.offsetMismatch(next: next))))
      #expect(answer.failure?.reason == "OFFSET_MISMATCH")
    }
  }
}
