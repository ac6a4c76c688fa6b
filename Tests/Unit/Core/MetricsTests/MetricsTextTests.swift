import Metrics
import Testing

@Suite struct MetricsTextTests {
  @Test func `labels are escaped, and every metric has help and type`() {
    var text = MetricsText()
    text.begin("jobs_total", .counter, "Jobs.")
    text.add("jobs_total", [("name", "a\"b\\c\nd"), ("kind", "x")], 3)
    text.write("size_bytes", .gauge, "Size.", 7)
    #expect(
      text.text == """
        # HELP jobs_total Jobs.
        # TYPE jobs_total counter
        jobs_total{name="a\\"b\\\\c\\nd",kind="x"} 3
        # HELP size_bytes Size.
        # TYPE size_bytes gauge
        size_bytes 7

        """)
  }

  @Test func `the buckets of a histogram are cumulative, and include their upper limit`() {
    var one = DurationHistogram()
    one.record(nanoseconds: 100_000)
    one.record(nanoseconds: 100_001, times: 2)
    var both = DurationHistogram()
    both.record(nanoseconds: 60_000_000_000)
    both.add(one)
    #expect(both.count == 4)
    #expect(both.sum == 60_000_300_002)
    var text = MetricsText()
    text.histogram("wait_seconds", "Wait.", [([("job", "x")], both)])
    let lines = text.text.split(separator: "\n")
    #expect(lines.contains("wait_seconds_bucket{job=\"x\",le=\"0.0001\"} 1"))
    #expect(lines.contains("wait_seconds_bucket{job=\"x\",le=\"0.00025\"} 3"))
    #expect(lines.contains("wait_seconds_bucket{job=\"x\",le=\"10.0\"} 3"))
    #expect(lines.contains("wait_seconds_bucket{job=\"x\",le=\"+Inf\"} 4"))
    #expect(lines.last == "wait_seconds_count{job=\"x\"} 4")
  }
}
