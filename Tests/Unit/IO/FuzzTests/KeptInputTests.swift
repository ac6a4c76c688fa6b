import Foundation
import FuzzTargets
import Testing

/// Runs the inputs in the corpus of `make fuzz`, without the fuzzer.
@Suite struct KeptInputTests {
  private static let corpus = URL(filePath: #filePath).deletingLastPathComponent()
    .appending(path: "Corpus")

  private func processorSeconds() -> Double {
    var time = timespec()
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
    return Double(time.tv_sec) + Double(time.tv_nsec) / 1e9
  }

  @Test(arguments: FuzzTarget.allCases)
  func `no input of the corpus crashes, hangs or violates a property`(target: FuzzTarget) throws {
    let folder = Self.corpus.appending(path: target.rawValue)
    let files = try FileManager.default.contentsOfDirectory(atPath: folder.path).sorted()
    #expect(files.count > 3, "the corpus of \(target.rawValue) is missing")
    for file in files {
      let input = try Data(contentsOf: folder.appending(path: file))
      let started = processorSeconds()
      #expect(throws: Never.self, "\(target.rawValue)/\(file)") {
        try input.withUnsafeBytes { try target.run($0) }
      }
      guard getenv("DISTLOG_STRICT") != nil else { continue }  // `make bench ONLY=stalls`
      #expect(processorSeconds() - started < 5, "\(target.rawValue)/\(file)")
    }
  }

  @Test(arguments: FuzzTarget.allCases)
  func `every seed passes, and is within the size limit`(target: FuzzTarget) throws {
    #expect(target.seeds.count > 3)
    for (number, seed) in target.seeds.enumerated() {
      #expect(seed.count <= target.maxInputBytes)
      #expect(throws: Never.self, "\(target.rawValue), seed \(number)") {
        try seed.withUnsafeBytes { try target.run($0) }
      }
    }
  }
}
