import Jobs
import Testing

@Suite struct BackoffTests {
  private let hour: UInt64 = 3_600_000_000_000

  @Test(arguments: [1, 2, 10, 15, 31, 64, UInt32.max])
  func `a pause doubles up to four hours, and varies by a quarter`(_ failures: UInt32) {
    let usual: UInt64 = min(1_000_000_000 << UInt64(min(failures - 1, 20)), 4 * hour)
    let pauses = (0..<100).map { Backoff.pause(after: failures, of: $0, firstMs: 1_000) }
    #expect(pauses.allSatisfy { (usual / 4 * 3...usual / 4 * 5).contains($0) })
    #expect(Set(pauses).count > 90)
  }

  @Test func `the default pauses add up to about a day`() {
    let sum = (1...19).reduce(0) { $0 + Backoff.pause(after: $1, of: 7, firstMs: 1_000) }
    #expect((18 * hour...31 * hour).contains(sum))
  }

  @Test func `a first pause of over four hours is kept`() {
    let pause: UInt64 = Backoff.pause(after: .max, of: .max, firstMs: 24 * 3_600_000)
    #expect((18 * hour...30 * hour).contains(pause))
  }
}
