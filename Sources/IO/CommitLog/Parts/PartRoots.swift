/// The roots of a `PartTree`. The newest are stored inline: readers share the tree, so each change of an array would copy it.
package struct PartRoots: RandomAccessCollection, Sendable, Equatable {
  private var older: [PartLink]
  private var newest: (PartLink, PartLink, PartLink)
  package private(set) var endIndex: Int
  private var olderCount: Int

  init(_ links: [PartLink]) {
    let unused = PartLink(index: 0, endOffset: 0, position: 0, length: 0)
    older = links
    newest = (unused, unused, unused)
    endIndex = links.count
    olderCount = links.count
  }

  package static func == (left: PartRoots, right: PartRoots) -> Bool { left.elementsEqual(right) }

  @inlinable package var startIndex: Int { 0 }

  package subscript(place: Int) -> PartLink {
    precondition(place < endIndex, "there is no such root")
    return switch place - olderCount {
    case 0: newest.0
    case 1: newest.1
    case 2: newest.2
    default: older[place]
    }
  }

  mutating func replaceLast(_ count: Int, with link: PartLink) {
    switch (count, endIndex - olderCount) {
    case (0, 0): newest.0 = link
    case (0, 1): newest.1 = link
    case (0, 2): newest.2 = link
    default:
      let kept = Swift.max(0, endIndex - count)
      self = PartRoots((0..<kept + 1).map { $0 < kept ? self[$0] : link })
      return
    }
    endIndex += 1
  }
}
