import Raft
import Testing

@testable import LogState

@Suite struct SortedTreeTests {
  private struct Pair: Keyed, Equatable {
    let key: Int
    var value: Int

    static func distance(from first: Int, to key: Int) -> Int? { key - first }
  }

  @Test(arguments: [1, 2, 3] as [UInt64])
  func `a tree behaves like a sorted dictionary, and its copies do not change`(seed: UInt64) {
    var random = SeededRandom(seed: seed)
    var (map, model) = (SortedTree<Pair>(), [Int: Int]())
    // The map grows to several levels, shrinks, and grows again.
    for insertions in [90, 90, 30, 0, 0, 0, 60] {
      let (copy, copied) = (map, Array(map.all))
      for step in 0..<10_000 {
        let key = Int.random(in: 0..<12_000, using: &random)
        if Int.random(in: 0..<100, using: &random) < insertions {
          map.insert(Pair(key: key, value: step))
          model[key] = model[key] ?? step
        } else {
          map.remove(key)
          model[key] = nil
        }
        map.change(key + 1) { $0.value += 1 }
        model[key + 1]? += 1
        #expect(map[key]?.value == model[key], "seed \(seed)")
      }
      let expected = model.keys.sorted().map { Pair(key: $0, value: model[$0] ?? 0) }
      var (scanned, page): ([Pair], [Pair]) = ([], [])
      map.scan { scanned.append($0.pointee) }
      map.forEach(from: 500) {
        page.append($0)
        return page.count < 200
      }
      #expect(
        Array(map.all) == expected && scanned == expected && map.count == expected.count,
        "seed \(seed)")
      #expect(page == Array(expected.filter { $0.key >= 500 }.prefix(200)), "seed \(seed)")
      #expect(Array(copy.all) == copied, "seed \(seed)")
    }
  }
}
