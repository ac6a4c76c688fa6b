import Foundation

/// A run of this program in a child process. A failed assertion ends only the child, and counts as a detected error.
struct ChildRun {
  /// The reports that the child printed, one per line.
  let reports: [ChildReport]
  /// Why the child failed; nil if it succeeded.
  let failure: String?

  /// Runs `distlog-sim` with these arguments and waits until it exits.
  init(_ arguments: [String]) throws {
    let process = Process()
    process.executableURL = URL(fileURLWithPath: "/proc/self/exe").resolvingSymlinksInPath()
    process.arguments = ["--is-child"] + arguments
    // Only the assertion message is needed, not the backtrace.
    process.environment = ProcessInfo.processInfo.environment.merging(
      ["SWIFT_BACKTRACE": "enable=no"]) { $1 }
    let output = Pipe()
    let errors = FileManager.default.temporaryDirectory
      .appending(path: "distlog-sim-\(UUID().uuidString)")
    guard FileManager.default.createFile(atPath: errors.path, contents: nil) else {
      throw CocoaError(.fileWriteUnknown)
    }
    defer { try? FileManager.default.removeItem(at: errors) }
    process.standardOutput = output
    process.standardError = try FileHandle(forWritingTo: errors)
    try process.run()
    let text = String(decoding: output.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
    process.waitUntilExit()
    reports = text.split(separator: "\n").compactMap {
      try? JSONDecoder().decode(ChildReport.self, from: Data($0.utf8))
    }
    let errorText = String(decoding: try Data(contentsOf: errors), as: UTF8.self)
    // A release build omits the message of a failed assertion.
    let assertion = errorText.split(separator: "\n").first.map(String.init)
    let status = process.terminationStatus
    if process.terminationReason == .uncaughtSignal {
      failure = "an assertion failed: \(assertion ?? "signal \(status)")"
    } else {
      failure = status == 0 ? nil : "exit code \(status): \(assertion ?? "")"
    }
  }

  /// The report of the run that crashed the child; nil if the child succeeded. Throws if it failed outside a run.
  func crash() throws -> RunReport? {
    guard let failure else { return nil }
    guard case .began(let seed)? = reports.last else { throw SimulationFailure(why: failure) }
    return RunReport(seed: seed, crashed: failure)
  }
}

/// A line of JSON that a child prints for its parent.
enum ChildReport: Codable {
  /// Printed before each run, so that the parent knows which seed ended the process.
  case began(seed: UInt64)
  case ended(RunReport)

  func print() throws {
    FileHandle.standardOutput.write(try JSONEncoder().encode(self) + Data("\n".utf8))
  }
}

/// The result of a run, as the child reports it.
struct RunReport: Codable {
  var seed: UInt64
  var text: String
  var breach: String?
  var kind: String?
  var traceHash: UInt64 = 0
  var events = 0
  var faults = 0
  var proposed = 0
  var acknowledged = 0
  /// As in `Simulation.Verdict.allCounts`.
  var counts: [String: Int] = [:]
  var cpuSeconds = 0.0
}
