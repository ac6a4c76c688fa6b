package import DistlogClient
internal import Glibc
package import JSON
import LogAPI
package import Metrics

/// What a run of `bench` has measured, without its warm-up.
package struct BenchResult: Sendable {
  /// The end of one server's process during `bench failover`.
  package struct Kill: Sendable {
    package let server: String
    /// The longest time without an acknowledgement from this kill until the next.
    package let gap: Duration
  }

  package var records: UInt64 = 0
  /// Bytes of values.
  package var bytes: UInt64 = 0
  package var elapsed = Duration.zero
  /// The CPU time of this process.
  package var cpu = Duration.zero
  package var latency = LatencyHistogram()
  /// What `latency` has measured, in words.
  package var latencyMeaning = ""
  /// Requests that were sent again, or reads that were resumed, after a lost connection or a change of the leader.
  package var retries = 0
  /// The error of each client that has failed.
  package var errors: [DistlogError] = []
  /// Records that were sent, but failed. Their wait counts in `latency`.
  package var unacknowledged: UInt64 = 0
  /// Records that were due by `--rate`, but not sent, when the run ended; 0 if the cluster has kept up.
  package var backlog: UInt64 = 0
  package var warmUpRecords: UInt64 = 0
  package var kills: [Kill] = []
  /// Nil if the records were not checked.
  package var verification: Verification?
  package var readBackError: DistlogError?

  package init() {}

  private static let percentiles = [("p50", 0.5), ("p90", 0.9), ("p99", 0.99), ("p99.9", 0.999)]
  /// The points of the latency curve in JSON.
  private static let curve = [10, 25, 50, 75, 90, 95, 98, 99, 99.5, 99.8, 99.9, 99.95, 99.99]

  private var seconds: Double { max(elapsed.inSeconds, 1e-6) }
  private var cpuOfRecord: Duration { cpu / max(1, records) }
  private var gaps: [Duration] { kills.map(\.gap).sorted() }

  private var errorCounts: [(reason: String, count: Int)] {
    Dictionary(errors.map { ($0.reason, 1) }, uniquingKeysWith: +).sorted { $0.key < $1.key }
      .map { ($0, $1) }
  }

  package var text: String {
    var lines = kills.map { ("killed", $0.text) }
    if kills.count > 1 { lines.append(("median", Kill.text(gap: gaps[gaps.count / 2]))) }
    let rate = DecimalText.grouped(UInt64((Double(records) / seconds).rounded()))
    let flow = ByteCountText.format(UInt64(Double(bytes) / seconds))
    let count = "\(RecordsText.count(records)) in \(DurationText.format(elapsed))"
    lines.append(("rate", "\(rate) records/s, \(flow)/s (\(count))"))
    if backlog > 0 {
      let due = "\(RecordsText.count(backlog)) had been due, but not sent"
      lines.append(("behind", "the cluster did not keep up with --rate; at the end, \(due)"))
    }
    if latency.count > 0 {
      let times = (Self.percentiles + [("max", 1)]).map { "\($0) \(latency.text($1))" }
      lines += [("latency", times.joined(separator: ", ")), ("", latencyMeaning)]
    }
    var reasons = errorCounts.map { "\($0) \($1)" }.joined(separator: ", ")
    if unacknowledged > 0 { reasons += "; \(RecordsText.count(unacknowledged)) not acknowledged" }
    lines += [("errors", errors.isEmpty ? "0" : reasons), ("retries", "\(retries)")]
    if records > 0 { lines.append(("client CPU", "\(DurationText.format(cpuOfRecord)) a record")) }
    let why = readBackError.map { ": the records could not be read (\($0.reason))" } ?? ""
    lines.append(("verified", verification?.text ?? "no" + why))
    if verification != nil, warmUpRecords > 0 {
      lines.append(("", "with \(RecordsText.count(warmUpRecords)) of the warm-up"))
    }
    return lines.map { $0 + repeatElement(" ", count: 12 - $0.count) + $1 + "\n" }.joined()
  }

  package var json: JSONObject {
    var object = JSONObject()
    object.set("records", records)
    object.set("bytes", bytes)
    object.set("seconds", elapsed.inSeconds)
    object.set("recordsPerSecond", Double(records) / seconds)
    object.set("mibPerSecond", Double(bytes) / seconds / 1_048_576)
    if latency.count > 0 { setLatency(in: &object) }
    var reasons = JSONObject()
    for (reason, count) in errorCounts { reasons.set(reason, count) }
    object.set("errors", reasons)
    object.set("retries", retries)
    object.set("unacknowledgedRecords", unacknowledged)
    object.set("backlogRecords", backlog)
    object.set("warmUpRecords", warmUpRecords)
    if records > 0 { object.set("clientMicrosecondsPerRecord", cpuOfRecord.inSeconds * 1e6) }
    if let longest = gaps.last {
      object.set("kills", kills.map(\.json))
      object.set("medianGapSeconds", gaps[gaps.count / 2].inSeconds)
      object.set("longestGapSeconds", longest.inSeconds)
    }
    if let verification { object.set("verified", verification.json) }
    return object
  }

  private func setLatency(in object: inout JSONObject) {
    func milliseconds(_ share: Double) -> Double { Double(latency.quantile(share)) / 1e6 }
    var times = JSONObject()
    for (name, share) in Self.percentiles + [("max", 1)] {
      times.set(name.filter { $0 != "." }, milliseconds(share))
    }
    object.set("latencyMilliseconds", times)
    let curve: [JSONObject] = Self.curve.map {
      ["percentile": $0, "milliseconds": milliseconds($0 / 100)]
    }
    object.set("latencyCurve", curve)
  }

  /// Throws if records are wrong, or else if a client has failed.
  package func check() throws(ProgramFailure) {
    if let verification, verification.hasFaults {
      throw ProgramFailure(
        .unhealthy, code: .verificationFailed, "the log is wrong: \(verification.text)",
        hint: "`distlog-client cluster verify` compares the servers")
    }
    if let first = errors.first ?? readBackError { throw ProgramFailure(first) }
  }

  /// The CPU time of this process so far.
  static var processTime: Duration {
    var time = timespec()
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &time)
    return .seconds(time.tv_sec) + .nanoseconds(time.tv_nsec)
  }
}

extension BenchResult.Kill {
  package var text: String { "\(server): \(Self.text(gap: gap))" }

  fileprivate static func text(gap: Duration) -> String {
    "no acknowledgement for \(DurationText.format(gap))"
  }

  fileprivate var json: JSONObject {
    ["server": server, "gapSeconds": gap.inSeconds]
  }
}
