import ClientProgram
import Metrics
import Testing

/// A client was acknowledged its records 0 to 3 at the offsets 10 to 13.
struct VerificationTests {
  private let value = BenchValue(size: 64)

  private func record(_ number: UInt64, of value: BenchValue? = nil) -> [UInt8] {
    var value = value ?? self.value
    value.set(client: 0)
    value.set(number: number)
    return value.bytes
  }

  /// Checks a log that has these values from offset `first` on.
  private func verify(_ log: [[UInt8]], from first: UInt64 = 10, skipped: UInt64 = 0)
    -> Verification
  {
    var acknowledged = RecordSum()
    for number in 0..<4 as Range<UInt64> { acknowledged.add(offset: 10 + number, number: number) }
    var verifier = LogVerifier(run: value.run, acknowledged: [acknowledged])
    verifier.skip(skipped)
    for (offset, value) in zip(first..., log) {
      value.withUnsafeBytes { verifier.add($0, at: offset) }
    }
    return verifier.result
  }

  @Test func `records of others, and those without an acknowledgement, are no faults`() {
    let others = [record(4), record(0, of: BenchValue(size: 64)), Array("bench-".utf8), []]
    let found = verify([0, 1, 2, 3].map { record($0) } + others)
    #expect(found.checked == 4 && !found.hasFaults)
  }

  @Test func `lost, duplicated, reordered, moved and corrupt records are found`() {
    #expect(verify([0, 1, 3].map { record($0) }).lost == 1)
    #expect(verify([0, 1, 2].map { record($0) }).lost == 1)
    #expect(verify([0, 1, 2, 3, 1].map { record($0) }).duplicated == 1)
    #expect(verify([0, 2, 1, 3].map { record($0) }).reordered == 1)
    #expect(verify([0, 1, 2, 3].map { record($0) }, from: 11).misplaced == 1)
    for position in 0..<64 {
      var log = [0, 1, 2, 3].map { record($0) }
      log[2][position] ^= 1
      #expect(verify(log).hasFaults, "a bit of byte \(position)")
    }
  }

  @Test func `retention explains only as many missing records as it has deleted`() {
    let found = verify([record(3)], from: 13, skipped: 2)
    #expect(found.deleted == 2 && found.lost == 1)
    // Those of other writers were deleted, too, but all before the first one that is there.
    let later = verify([record(1), record(3)], from: 11, skipped: 100)
    #expect(later.deleted == 1 && later.lost == 1)
  }
}
