import Metrics
import Testing

struct LatencyHistogramTests {
  @Test func `quantiles are at most one part in 128 too high`() {
    var histogram = LatencyHistogram()
    for value in 1...100_000 { histogram.record(UInt64(value)) }
    for share in [0.01, 0.5, 0.9, 0.99, 0.999] {
      let wanted = share * 100_000
      let found = Double(histogram.quantile(share))
      #expect(found >= wanted && found <= wanted * (1 + 1 / 128.0) + 1, "\(share): \(found)")
    }
    #expect(histogram.maximum == 100_000)
  }

  @Test func `zero and very large values are recorded`() {
    var histogram = LatencyHistogram()
    histogram.record(0)
    histogram.record(.max)
    #expect(histogram.quantile(0.5) == 0)
    #expect(histogram.quantile(1) >= 1 << 39)
    #expect(histogram.count == 2)
  }

  @Test func `quantiles of an empty histogram are 0`() {
    #expect(LatencyHistogram().quantile(0.99) == 0)
  }
}
