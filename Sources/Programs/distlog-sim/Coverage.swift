import Simulator

/// What the runs have met of each profile and feature. One is met when its own kind of event has occurred in a run that has it.
struct Coverage {
  private struct Row {
    let name: String
    /// The name of its count in a verdict.
    let event: String
    let isIn: @Sendable (Draws) -> Bool
    var runs: Int = 0
    var events: Int = 0
  }

  private var rows: [Row] =
    Profile.withFaults.map { profile in
      Row(name: "profile \(profile.rawValue)", event: profile.count) { $0.profile == profile }
    }
    + Feature.allCases.map { feature in
      Row(name: "feature \(feature.name)", event: feature.count) { $0.has(feature) }
    }

  var unmet: [String] { rows.filter { $0.events == 0 }.map(\.name) }

  /// Whether such a run has something that is not met yet.
  func mayGain(from draws: Draws) -> Bool { rows.contains { $0.events == 0 && $0.isIn(draws) } }

  mutating func add(_ report: RunReport, _ draws: Draws) {
    for place in rows.indices where rows[place].isIn(draws) {
      rows[place].runs += 1
      rows[place].events += report.counts[rows[place].event, default: 0]
    }
  }

  var text: String {
    let lines: [String] = rows.filter { $0.runs > 0 }.map {
      $0.name.padded(to: 30) + "\($0.runs) runs".padded(to: 12) + "\($0.events) \($0.event)"
    }
    let last: String =
      unmet.isEmpty
      ? "every profile and feature was met"
      : "\(unmet.count) of \(rows.count) not met: \(unmet.joined(separator: ", "))"
    return (lines + [last]).joined(separator: "\n")
  }
}

extension String {
  /// The text as a column of a table, with at least one space after it.
  func padded(to width: Int) -> String {
    self + String(repeating: " ", count: Swift.max(1, width - count))
  }
}
