import Testing

@testable import CommitLog

@Suite struct RecordCacheTests {
  @Test func `a full cache evicts all but what readers hold`() {
    let cache = RecordCache()
    cache.limit(to: 1_000) { _ in }
    let held = cache.add(CachedValue(), as: .init(.content, 1, 0))
    for place: UInt64 in 1...9 { cache.add(CachedValue(), as: .init(.content, 1, place)) }
    func places() -> [UInt64] {
      (0...9).filter { cache.value(.init(.content, 1, $0)) as CachedValue? != nil }
    }
    #expect(places() == [0, 8, 9])
    cache.evictIdle()
    cache.evictIdle()
    #expect(places() == [0])
    withExtendedLifetime(held) {}
  }
}
