import Compression
import Testing

/// Version 1 of the vectors is raw Snappy, and Zstandard with no stated size and a window of 1 GiB.
@Suite struct CompressionTests {
  private let text = Array(String(repeating: "0123456789", count: 7000).utf8)

  private func decompress(_ name: String, _ bytes: [UInt8], maxBytes: Int = 1 << 20) throws
    -> [UInt8]
  {
    let codec = try #require(Codec(rawValue: name))
    return try bytes.withUnsafeBytes { try codec.decode($0, maxBytes: maxBytes).bytes }
  }

  @Test func `the limit is exact`() throws {
    for vector in try Vector.all("compressed") {
      #expect(try decompress(vector.name, vector.bytes, maxBytes: text.count) == text, vector.label)
      for limit in [0, 1000, text.count - 1] {
        #expect(throws: DecompressionError.tooLarge(maxBytes: limit), vector.label) {
          try decompress(vector.name, vector.bytes, maxBytes: limit)
        }
      }
    }
  }

  @Test func `concatenated streams are all read, within one limit`() throws {
    for vector in try Vector.all("compressed") where (vector.name, vector.version) != ("snappy", 1)
    {
      #expect(try decompress(vector.name, vector.bytes + vector.bytes) == text + text, vector.label)
      #expect(throws: DecompressionError.tooLarge(maxBytes: text.count), vector.label) {
        try decompress(vector.name, vector.bytes + vector.bytes, maxBytes: text.count)
      }
    }
  }

  @Test func `missing and surplus bytes are malformed`() throws {
    for vector in try Vector.all("compressed") {
      let cuts = [0, 3, 12, 18, vector.bytes.count / 2, vector.bytes.count - 1]
      for bytes in cuts.map({ Array(vector.bytes[..<$0]) }) + [vector.bytes + [1, 2]] {
        let error = #expect(throws: DecompressionError.self) { try decompress(vector.name, bytes) }
        #expect(error?.description.hasPrefix("invalid \(vector.name) data") == true, vector.label)
      }
    }
  }

  @Test func `a Snappy block that states 4 GiB is too large`() {
    #expect(throws: DecompressionError.tooLarge(maxBytes: 1 << 20)) {
      try decompress("snappy", [0xff, 0xff, 0xff, 0xff, 0x0f, 0])
    }
  }
}
