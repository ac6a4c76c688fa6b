internal import Glibc
internal import Protobuf

/// Writes and checks encoded requests and records, without message objects. A value is the record's number (8 bytes),
/// followed by filler bytes.
struct RecordBytes {
  let valueBytes: Int
  let recordsPerRequest: Int
  /// Requests go to the logs `name(of: 0)` to `name(of: logs - 1)` in turn; 0 means the default log.
  let logs: Int
  private let template: [UInt8]
  /// Size of one record in `template`, with its tag and length.
  private let recordBytes: Int
  /// Size of the log's name in `template`, with its tag and length.
  private let nameBytes: Int

  static func name(of log: Int) -> String { "log-" + String(1_000_000 + log).dropFirst() }

  init(valueBytes: Int, recordsPerRequest: Int = 1, logs: Int = 0) {
    precondition(valueBytes >= 8 && recordsPerRequest >= 1)
    self.valueBytes = valueBytes
    self.recordsPerRequest = recordsPerRequest
    self.logs = logs
    let filler = (8..<valueBytes).map { UInt8(truncatingIfNeeded: ($0 &* 0x9E37_79B1) >> 11) }
    // Field numbers: ProduceRequest.record 1, .log 8, .records 9; Record.value 1.
    var record = WireWriter()
    record.bytes(1, [UInt8](repeating: 0, count: 8) + filler)
    var request = WireWriter()
    if logs > 0 { request.string(8, Self.name(of: 0)) }
    nameBytes = request.bytes().count
    for _ in 0..<recordsPerRequest { request.bytes(recordsPerRequest == 1 ? 1 : 9, record.bytes()) }
    template = request.bytes()
    recordBytes = (template.count - nameBytes) / recordsPerRequest
  }

  var requestBytes: Int { template.count }
  var firstLog: String { logs > 0 ? Self.name(of: 0) : "" }

  /// Writes a request with the records `first`, `first + 1` and so on to `target`. Returns the size of the request.
  @inline(__always)
  func writeRequest(first: UInt64, to target: UnsafeMutableRawBufferPointer) -> Int {
    guard let base = target.baseAddress else { return 0 }
    template.withUnsafeBytes { target.copyMemory(from: $0) }
    var number = first
    var end = nameBytes + recordBytes
    if logs > 1 {
      var log = Int(first) % logs
      for digit in 1...6 {
        target[nameBytes - digit] = UInt8(ascii: "0") + UInt8(log % 10)
        log /= 10
      }
    }
    while end <= requestBytes {
      base.storeBytes(of: number, toByteOffset: end - valueBytes, as: UInt64.self)
      number += 1
      end += recordBytes
    }
    return requestBytes
  }

  /// Returns the record number in a stored value; nil if the value differs from the one that was written.
  @inline(__always)
  func number(in value: UnsafeRawBufferPointer) -> UInt64? {
    guard value.count == valueBytes, let base = value.baseAddress else { return nil }
    let isIntact = template.withUnsafeBytes { bytes in
      guard let end = bytes.baseAddress?.advanced(by: bytes.count) else { return false }
      return memcmp(base + 8, end - (valueBytes - 8), valueBytes - 8) == 0
    }
    return isIntact ? value.loadUnaligned(as: UInt64.self) : nil
  }
}
