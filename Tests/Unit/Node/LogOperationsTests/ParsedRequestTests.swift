import LogAPI
import Testing

@testable import LogOperations

struct ParsedRequestTests {
  private let reader = ProduceRequestReader(.init(records: 10_000, headers: 64))

  /// A request whose records have a value and `headers` headers.
  private func request(records: Int, headers: Int) -> [UInt8] {
    var content: [UInt8] = [0x0A, 1, 7]
    for _ in 0..<headers { content += [0x52, 3, 0x0A, 1, 0x61] }
    let record: [UInt8] = [0x4A, UInt8(content.count)] + content
    return (0..<records).flatMap { _ in record }
  }

  private func recordsParsedOnLoop(_ request: [UInt8]) -> Int? {
    var parsed = ParsedRequest(bytes: request.count)
    return request.withUnsafeBytes { parsed.parseQuickly($0, reader) }
      ? parsed.view.recordCount : nil
  }

  @Test func `an event loop parses up to 100,000 fields of a request`() {
    #expect(recordsParsedOnLoop(request(records: 10_000, headers: 8)) == 10_000)
    #expect(recordsParsedOnLoop(request(records: 10_000, headers: 9)) == nil)
    // 100,001 unknown fields with the number 2.
    #expect(recordsParsedOnLoop([UInt8](repeating: 0x10, count: 200_002)) == nil)
  }

  @Test func `an event loop rewrites only small requests`() {
    let unknown: [UInt8] = [0x80, 0x7D, 0]
    #expect(recordsParsedOnLoop(unknown + request(records: 100, headers: 1)) == 100)
    #expect(recordsParsedOnLoop(unknown + request(records: 2_000, headers: 1)) == nil)
  }
}
