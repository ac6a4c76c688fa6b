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

  @Test(arguments: 1...3 as ClosedRange<UInt64>)
  func `a deep tree agrees with a list of flags, and its earlier copies stay as they were`(
    _ seed: UInt64
  ) throws {
    var state = seed
    func random(_ end: UInt64) -> UInt64 {
      state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
      return (state >> 33) % end
    }
    let size: UInt64 = 30_000
    var vector = DeletionVector((0..<size / 3).map { .init(3 * $0..<3 * $0 + 1, bytes: 10) })
    var (isRemoved, start) = ((0..<size).map { $0 % 3 == 0 }, UInt64(0))
    let (copy, encodedCopy) = (vector, vector.encoded)
    for round in 1...300 {
      // Most runs close one gap or none. A few swallow whole leaves, or their parents.
      let runs = (0...random(4)).map { _ in random(size) }.sorted().map {
        $0..<min(size, $0 + 1 + random([random(30) == 0 ? 4_000 : 3, 3, 200][Int(random(3))]))
      }
      vector.add(
        DeletionVector(runs.map { .init($0, bytes: 10 * UInt64($0.count)) }), in: start..<size)
      for offset in runs.joined() where offset >= start { isRemoved[Int(offset)] = true }
      if round % 50 == 0 {
        start += random(3_000)
        vector.trim(before: start)
        for offset in 0..<Int(start) { isRemoved[offset] = false }
      }
      let from = random(size)
      let range = from..<min(size, from + random(2_000))
      #expect(vector.count(in: range) == range.count { isRemoved[Int($0)] })
      #expect(vector.bytes(in: range) == 10 * vector.count(in: range))
      #expect(vector.firstKept(from: from) == (from..<size).first { !isRemoved[Int($0)] } ?? size)
      guard round % 25 == 0 else { continue }
      let all = vector.runs().map(\.offsets)
      try #require(Array(all.joined()) == (0..<size).filter { isRemoved[Int($0)] })
      #expect(zip(all, all.dropFirst()).allSatisfy { $0.upperBound < $1.lowerBound })
      #expect(vector.encoded == DeletionVector(vector.runs()).encoded)
      #expect(vector.encodedBytes == vector.encoded.count)
    }
    #expect(copy.encoded == encodedCopy)
  }
}
