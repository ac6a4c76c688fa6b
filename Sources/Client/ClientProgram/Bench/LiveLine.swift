import LogAPI
import Metrics

/// The line that a terminal shows during a run of `bench`: rate and latency of the last second, so that a stall shows.
struct LiveLine: Sendable {
  var latency = LatencyHistogram()
  private var since = ContinuousClock.now
  private var recordsBefore: UInt64 = 0
  private var figures = ""

  /// - Parameter records: the number of records so far.
  mutating func text(records: UInt64) -> String {
    let elapsed = ContinuousClock.now - since
    if elapsed >= .seconds(1) {
      let rate = UInt64((Double(records - recordsBefore) / elapsed.inSeconds).rounded())
      figures = ", \(DecimalText.grouped(rate)) records/s"
      if latency.count > 0 { figures += ", p50 \(latency.text(0.5)), p99 \(latency.text(0.99))" }
      (latency, since, recordsBefore) = (LatencyHistogram(), .now, records)
    }
    return RecordsText.count(records) + figures
  }
}

extension LatencyHistogram {
  func text(_ share: Double) -> String { DurationText.format(.nanoseconds(quantile(share))) }
}
