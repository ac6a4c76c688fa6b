import Testing

@testable import CommitLog

@Suite struct DeletionVectorTests {
  @Test(arguments: 1...4 as ClosedRange<UInt64>)
  func `a vector agrees with a set, through additions, trims and its encoding`(_ seed: UInt64)
    throws
  {
    var state = seed
    func random(_ end: UInt64) -> UInt64 {
      state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
      return (state >> 33) % end
    }
    var (vector, model, start) = (DeletionVector(), Set<UInt64>(), UInt64(0))
    for round in 0..<16 {
      let (from, width) = (random(2_000), 1 + random(2_000))
      let new = Set((0..<300).map { _ in from + random(width) }).sorted()
      vector.add(DeletionVector(new.map { .init($0..<$0 + 1, bytes: 10) }), in: start..<3_000)
      if round % 4 == 3 { start += random(400) }
      vector.trim(before: start)
      model = model.union(new).filter { (start..<3_000).contains($0) }
      let runs = vector.runs().map(\.offsets)
      try #require(Array(runs.joined()) == model.sorted())
      #expect(zip(runs, runs.dropFirst()).allSatisfy { $0.upperBound < $1.lowerBound })
      #expect(
        DeletionVector(encoded: vector.encoded) == vector
          && vector.encodedBytes == vector.encoded.count)
      let range = from..<from + width
      let kept = range.filter { !model.contains($0) }
      #expect(
        vector.keptCount(in: range) == kept.count
          && vector.bytes(in: range) == 10 * vector.count(in: range))
      #expect(vector.firstKept(from: from) == (from...).first { !model.contains($0) })
      #expect(
        vector.endOfKept(before: from) == (0...from).last { $0 == 0 || !model.contains($0 - 1) })
      #expect(vector.start(ofLast: 5, in: range) == kept.dropLast(5).last.map { $0 + 1 } ?? from)
    }
  }
}
