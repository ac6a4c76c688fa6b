import LogAPI
import Testing

@testable import DistlogClient

@Suite struct AcknowledgementTests {
  @Test func `a routed duplicate may lack its places`() throws {
    let batch = ProduceBatch(log: "", partitioner: .crc32)
    let empty = UnsafeRawBufferPointer(start: nil, count: 0)
    batch.append(value: empty, key: empty, timestamp: 0, headers: [])
    var response = ProduceResponse()
    response.duplicate = true
    let found = try Acknowledgement(response, to: batch, after: 7)
    #expect(found.places == [.unknown])
  }
}
