import Foundation
import Mutants

/// The file with a seed for each mutant that has detected it. It only saves time: any change to the simulated code can outdate it.
struct MutantSeeds {
  private static let header: String =
    "# The seed that each mutant is tried on first. `distlog-sim --mutants --seeds 150 --record` rewrites this file.\n"

  private let path: String
  /// By the mutant's name.
  var seeds: [String: UInt64] = [:]

  /// A missing file has no seeds.
  init(_ path: String) throws {
    self.path = path
    guard FileManager.default.fileExists(atPath: path) else { return }
    for line in try String(contentsOfFile: path, encoding: .utf8).split(separator: "\n")
    where !line.hasPrefix("#") {
      let words: [Substring] = line.split(separator: " ")
      guard words.count == 2, let seed = UInt64(words[1]), seed < .max else {
        throw SimulationFailure(why: "\(path): \"\(line)\" is not a mutant and a seed")
      }
      seeds[String(words[0])] = seed
    }
  }

  /// Leaves out the mutants that no longer exist.
  func write() throws {
    let lines: [String] = Mutant.allCases.map(\.rawValue).sorted().compactMap { name in
      seeds[name].map { "\(name) \($0)\n" }
    }
    try (Self.header + lines.joined()).write(toFile: path, atomically: true, encoding: .utf8)
  }
}
