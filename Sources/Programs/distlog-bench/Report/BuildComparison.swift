/// Comparison of one benchmark row between two builds, from several pairs of runs.
struct BuildComparison {
  enum Verdict: String {
    case noSlower = "not slower"
    case slower = "SLOWER"
    /// The results vary so much that a slowdown of more than 10 % could go unnoticed.
    case undecided = "UNDECIDED: the results vary too much; repeat with more pairs of runs"
  }

  /// A slowdown of up to 3 % does not count as slower.
  private static let acceptedLoss = 0.03
  /// If a slowdown of more than 10 % cannot be excluded, the comparison is undecided.
  private static let hiddenLoss = 0.10

  /// Records per second.
  let rate: PairedRuns
  /// CPU time per record in microseconds, summed over all servers.
  let cpu: PairedRuns
  /// Median latency in microseconds, for a row whose load has a fixed rate. Then it alone decides.
  var latency: PairedRuns?

  var verdict: Verdict {
    if let latency { return Self.verdict(loss: latency.ratio - 1, error: latency.error) }
    let verdicts = [
      Self.verdict(loss: 1 - rate.ratio, error: rate.error),
      Self.verdict(loss: cpu.ratio - 1, error: cpu.error),
    ]
    return [.slower, .undecided].first(where: verdicts.contains) ?? .noSlower
  }

  private static func verdict(loss: Double, error: Double) -> Verdict {
    if loss > max(acceptedLoss, error) { return .slower }
    return loss + error <= hiddenLoss ? .noSlower : .undecided
  }

  var text: String {
    """
      \(latency.map { "median, us: " + $0.text(Row.number) } ?? "records/s: " + rate.text(Row.number))
      server CPU a record, us: \(cpu.text { Row.decimal($0, 3) })
      \(verdict.rawValue)
    """
  }
}

extension BuildComparison {
  init(old: [Row], new: [Row]) {
    rate = PairedRuns(old: old.map(\.recordsPerSecond), new: new.map(\.recordsPerSecond))
    cpu = PairedRuns(
      old: old.map(\.serverMicrosecondsPerRecord), new: new.map(\.serverMicrosecondsPerRecord))
    guard new[0].name.hasPrefix("tail") else { return }
    let median = { (row: Row) in row.latencyMicroseconds?.p50 ?? 0 }
    latency = PairedRuns(old: old.map(median), new: new.map(median))
  }
}

/// One metric of two builds, measured in pairs of runs. The two runs of a pair are simultaneous, so that other load on
/// the machine affects both.
struct PairedRuns {
  let old: [Double]
  let new: [Double]

  init(old: [Double], new: [Double]) {
    precondition(!new.isEmpty && old.count == new.count)
    self.old = old
    self.new = new
  }

  var newToOld: [Double] { zip(new, old).map { $0 / $1 } }
  var ratio: Double { Self.median(newToOld) }
  /// Margin of error of `ratio`: two standard errors, computed from the median absolute deviation, which outliers
  /// hardly change. The factors are those of a normal distribution: its standard deviation is 1.48 median absolute
  /// deviations, and the standard error of a median is 1.25 times that of a mean.
  var error: Double {
    let deviation = 1.48 * Self.median(newToOld.map { abs($0 - ratio) })
    return 2 * 1.25 * deviation / Double(new.count).squareRoot()
  }

  func text(_ format: (Double) -> String) -> String {
    """
    old \(format(Self.median(old))), new \(format(Self.median(new)))
        new/old \(newToOld.map { Row.decimal($0, 2) }.joined(separator: " ")): \
    median \(Row.decimal(ratio, 3)), plus or minus \(Row.decimal(error, 3))
    """
  }

  private static func median(_ values: [Double]) -> Double {
    let sorted = values.sorted()
    return (sorted[(sorted.count - 1) / 2] + sorted[sorted.count / 2]) / 2
  }
}
