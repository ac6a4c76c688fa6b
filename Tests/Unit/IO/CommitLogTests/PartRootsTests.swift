import Testing

@testable import CommitLog

@Suite struct PartRootsTests {
  @Test(arguments: [1, 2, 4, 5, 9])
  func `roots behave like an array, however many are replaced`(period: Int) {
    var (roots, model) = (PartRoots([]), [PartLink]())
    for step in 1...200 {
      let link = PartLink(index: UInt64(step), endOffset: 1, position: 2, length: 3)
      let count = step % period == 0 ? step % 7 : 0
      roots.replaceLast(count, with: link)
      model = model.dropLast(count) + [link]
      #expect(Array(roots) == model && roots == PartRoots(model))
    }
  }
}
