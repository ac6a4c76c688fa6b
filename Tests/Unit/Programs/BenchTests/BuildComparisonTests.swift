import Testing

@testable import distlog_bench

struct BuildComparisonTests {
  private static let even = PairedRuns(old: [100, 101, 100, 99], new: [100, 101, 100, 99])

  private func verdict(rate: PairedRuns = even, cpu: PairedRuns = even) -> BuildComparison.Verdict {
    BuildComparison(rate: rate, cpu: cpu).verdict
  }

  private func runs(_ ratios: [Double]) -> PairedRuns {
    PairedRuns(old: ratios.map { _ in 100 }, new: ratios.map { 100 * $0 })
  }

  @Test func `a rate 3 percent lower is accepted, 5 percent lower counts as slower`() {
    #expect(verdict() == .noSlower)
    #expect(verdict(rate: runs([0.98, 0.975, 0.98, 0.97])) == .noSlower)
    #expect(verdict(rate: runs([0.95, 0.95, 0.96, 0.94])) == .slower)
  }

  @Test func `a build that needs more CPU time per record is slower`() {
    #expect(verdict(cpu: runs([1.05, 1.05, 1.06, 1.05])) == .slower)
    #expect(verdict(cpu: runs([0.75, 0.75, 0.75, 0.75])) == .noSlower)
  }

  @Test func `a loss within the error is accepted, unless the error is too large to decide`() {
    #expect(verdict(rate: runs([0.94, 1, 0.95, 0.99, 0.97, 0.97, 0.94, 1])) == .noSlower)
    let restless = [0.7, 1.3, 0.75, 1.25]
    #expect(verdict(rate: runs(restless)) == .undecided)
    #expect(verdict(rate: runs(restless.map { $0 * 2 })) == .noSlower)
    #expect(verdict(rate: runs(restless.map { $0 * 0.3 })) == .slower)
  }

  @Test func `more pairs reduce the error of the ratio, and one outlier hardly changes it`() {
    let few = runs([0.9, 1.1, 0.9, 1.1])
    #expect(
      runs(few.newToOld + few.newToOld + few.newToOld + few.newToOld).error < 0.51 * few.error)
    #expect(runs([1, 1.01, 0.99, 1, 1.01, 0.99, 1.8]).error < 0.02)
  }

  @Test func `a machine that slows down during the measurement does not change the ratio`() {
    #expect(PairedRuns(old: [100, 80, 60], new: [100, 80, 60]).ratio == 1)
  }
}
