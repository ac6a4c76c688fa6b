import CommitLog
import FuzzTargets
import KafkaWire
import Testing

@Suite struct BatchTests {
  private let plain: [UInt8]

  init() throws { plain = try Vector.all("fetched")[0].bytes }

  private func parse(_ bytes: [UInt8]) throws(KafkaWireError) -> KafkaBatch {
    try KafkaBatch(([0] + bytes).dropFirst()) { CRC32C.checksum($0) }
  }

  private func failure(after change: (inout [UInt8]) -> Void) -> String? {
    var bytes = plain
    change(&bytes)
    return #expect(throws: KafkaWireError.self) {
      try KafkaBatchFuzz.fields(of: KafkaBatchFuzz.parseLeniently(bytes))
    }?.description
  }

  @Test func `each codec gives timestamps, null and empty fields, and repeated headers`() throws {
    let texts: [[String?]] = [
      ["1700000000000", "k", String(repeating: "v", count: 300), "é", "1", "é", nil, "", ""],
      ["1700000000900", "", nil], ["5", nil, ""],
    ]
    let expected = texts.map { $0.map { $0.map { Array($0.utf8) } } }
    for vector in try Vector.all("batch") {
      let batch = try parse(vector.bytes)
      #expect("\(batch.codec)" == vector.name)
      #expect((batch.producerId, batch.producerEpoch, batch.baseSequence) == (9, 2, 40))
      #expect(try KafkaBatchFuzz.fields(of: batch) == expected, vector.label)
    }
  }

  @Test func `a built batch has the bytes of another implementation`() throws {
    var expected = plain
    expected[12..<16] = [0xff, 0xff, 0xff, 0xff]  // The leader epoch, which a broker sets.
    #expect(try KafkaBatchFuzz.rebuild(parse(plain)) { CRC32C.checksum($0) } == expected)
  }

  @Test func `a record that does not fit leaves the batch as it was`() throws {
    var builder = KafkaBatchBuilder()
    let added = [67, 68, 74].enumerated().map {
      builder.append(
        offset: 10 + Int64($0), timestamp: Int64($0), key: nil, value: nil, maxBytes: $1)
    }
    #expect(added == [false, true, false])
    let batch = try parse(builder.finish { CRC32C.checksum($0) })
    #expect((batch.baseOffset, batch.recordCount, batch.maxTimestamp) == (11, 1, 1))
    #expect(builder.finish { CRC32C.checksum($0) } == [])
  }

  @Test func `a gap beyond 32 bits begins a batch, and a marker has one of its own`() throws {
    var builder = KafkaBatchBuilder()
    builder.append(offset: 0, timestamp: 0, key: nil, value: nil)
    #expect(builder.newBatches(for: 2, in: 1..<0x8000_0000) == 0)
    #expect(builder.newBatches(for: 2, in: 1..<0x8000_0001) == 1)
    builder.append(offset: 0x8000_0000, timestamp: 0, key: nil, value: nil)
    builder.appendMarker(at: 0x8000_0005)
    builder.append(offset: 0x8000_0006, timestamp: 0, key: nil, value: nil)
    var rest = builder.finish { CRC32C.checksum($0) }
    let batches: [KafkaBatch] = try [68, 68, KafkaBatchBuilder.markerBytes, 68].map { size in
      defer { rest.removeFirst(size) }
      return try parse(Array(rest[..<size]))
    }
    #expect(batches.map(\.baseOffset) == [0, 0x8000_0000, 0x8000_0005, 0x8000_0006])
    #expect(batches.map(\.isControl) == [false, false, true, false])
  }

  @Test func `damage, truncation and a second batch are refused`() {
    for position in 17..<plain.count {
      var bytes = plain
      bytes[position] ^= 1
      let error = #expect(throws: KafkaWireError.self) { try parse(bytes) }
      #expect(error?.errorCode == .corruptMessage)
      #expect(failure { $0.removeSubrange(position...) } != nil)
    }
    #expect(throws: KafkaWireError.self) { try parse(plain + plain) }
  }

  @Test func `an invalid batch with a good checksum is refused with its cause`() throws {
    let headerKey = try #require(plain.lastIndex(of: 0xc3))
    #expect(failure { $0[16] = 1 } == KafkaWireError.unsupportedMagic(1).description)
    #expect(failure { $0[22] = 5 } == "compression codec 5 is unknown")
    #expect(failure { $0[60] = 4 } == "the batch states 4 records and 3 offsets")
    #expect(failure { $0 += [0, 0] } == "2 bytes follow the last record of the batch")
    #expect(failure { $0[headerKey] = 0xff } == "record 0 of the batch: a string is not UTF-8")
    #expect(failure { $0[$0.count - 1] = 1 } == "record 2 of the batch: a field has the length -1")
    #expect(
      failure { $0.insert(contentsOf: repeatElement(0xff, count: 10), at: 61) }
        == "record 0 of the batch: a variable-length integer is too long")
  }
}
