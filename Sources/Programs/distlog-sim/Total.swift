import Simulator

/// The sum of all run reports.
struct Total {
  /// A run counts only with at least this many append requests per simulated second. Clients send over 100, but pause
  /// in some scenarios.
  static let minProduces = 90

  var runs = 0
  var breaches = 0
  /// Seeds of the runs that tested too little: without faults or acknowledgements, or with too few requests.
  var uncounted: [UInt64] = []
  var events = 0
  var proposed = 0
  var acknowledged = 0
  var faults = 0
  var cpuSeconds = 0.0
  var coverage: Coverage = Coverage()

  mutating func add(_ report: RunReport, _ draws: Draws, seconds: UInt64) {
    coverage.add(report, draws)
    runs += 1
    events += report.events
    proposed += report.proposed
    acknowledged += report.acknowledged
    faults += report.faults
    cpuSeconds += report.cpuSeconds
    if report.breach != nil {
      breaches += 1
    } else if report.faults == 0 || report.acknowledged == 0
      || report.proposed < Self.minProduces * Int(seconds)
    {
      uncounted.append(report.seed)
    }
  }

  func text(took: Duration, seconds: UInt64) -> String {
    let wall = Double(took.components.seconds) + Double(took.components.attoseconds) / 1e18
    let hours = Double(runs) * Double(seconds) / 3600
    let rate = cpuSeconds > 0 ? Double(events) / cpuSeconds : 0
    let seeds = uncounted.sorted().prefix(10).map { "\($0)" }.joined(separator: ", ")
    let examples = seeds.isEmpty ? "" : " (seeds \(seeds)\(uncounted.count > 10 ? ", ..." : ""))"
    return
      "\(runs) runs, \(breaches) with a breach, \(uncounted.count) with too few requests or faults\(examples); \(acknowledged) of \(proposed) requests acknowledged, "
      + "\(faults) faults, \(events) events, \(Int(rate)) per CPU second; "
      + "\(rounded(hours)) cluster-hours in \(Int(wall.rounded())) s, "
      + "\(rounded(cpuSeconds / Double(max(1, runs)))) s of CPU time per run"
  }

  private func rounded(_ number: Double) -> String { "\((number * 100).rounded() / 100)" }
}
