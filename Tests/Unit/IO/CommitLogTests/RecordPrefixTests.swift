import Testing

@testable import CommitLog

@Suite struct RecordPrefixTests {
  @Test func `records of the same size are cut like any others`() {
    let seed = UInt64.random(in: 0...UInt64.max)
    var random = SeededRandom(seed: seed)
    for _ in 0..<300 {
      var (bytes, ends) = ([UInt8](), [Int]())
      for _ in 0..<4 {
        let length = [0, 1, 2, 10, 127, 128, 256, 16_383, 16_384, 32_768][
          Int.random(in: 0..<10, using: &random)]
        for _ in 0..<Int.random(in: 1...4, using: &random) {
          bytes.append(RecordFormat.tag)
          var rest = length
          while rest >= 0x80 {
            bytes.append(UInt8(rest & 0x7F) | 0x80)
            rest >>= 7
          }
          bytes += [UInt8(rest)] + [UInt8](repeating: RecordFormat.tag, count: length)
          ends.append(bytes.count)
        }
      }
      // The last record may be incomplete.
      if Bool.random(using: &random) { bytes.removeLast() }
      let (skipped, most) = (
        Int.random(in: 0..<3, using: &random), Int.random(in: 1...16, using: &random)
      )
      let start = skipped == 0 ? 0 : ends[skipped - 1]
      let limit =
        [0, 1, .max - 1, .max].randomElement(using: &random).map {
          $0 > 1 ? $0 : ends[Int.random(in: skipped..<ends.count, using: &random)] - start - $0
        } ?? 0
      let expected = ends[skipped...].prefix(most).filter {
        $0 <= bytes.count && ($0 == ends[skipped] || $0 - start <= limit)
      }
      let found = bytes.withUnsafeBytes {
        RecordFormat.prefix($0, from: start, maxRecords: most, maxBytes: limit)
      }
      #expect(found == (expected.last ?? start, expected.count), "seed \(seed)")
    }
  }
}
