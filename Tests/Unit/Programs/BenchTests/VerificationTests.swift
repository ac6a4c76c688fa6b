import Metrics
import Testing

@testable import distlog_bench

struct VerificationTests {
  @Test func `the checksum detects records at wrong offsets, and does not depend on their order`() {
    var sent = RecordSum()
    sent.add(offset: 1, number: 10)
    sent.add(offset: 2, number: 11)
    var swapped = RecordSum()
    swapped.add(offset: 1, number: 11)
    swapped.add(offset: 2, number: 10)
    var reordered = RecordSum()
    reordered.add(offset: 2, number: 11)
    reordered.add(offset: 1, number: 10)
    #expect(sent != swapped)
    #expect(sent == reordered)
  }

  @Test func `a flipped bit in a record's value is detected`() {
    let bytes = RecordBytes(valueBytes: 128)
    var request = [UInt8](repeating: 0, count: bytes.requestBytes)
    let count = request.withUnsafeMutableBytes { bytes.writeRequest(first: 77, to: $0) }
    #expect(count == bytes.requestBytes)
    func number(_ request: [UInt8]) -> UInt64? {
      request.withUnsafeBytes {
        bytes.number(in: UnsafeRawBufferPointer(rebasing: $0.suffix(128)))
      }
    }
    #expect(number(request) == 77)
    for position in (request.count - 120)..<request.count {
      var changed = request
      changed[position] ^= 1
      #expect(number(changed) == nil)
    }
  }
}
