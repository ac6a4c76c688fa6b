@testable import SimulatedDisk
import Synchronization
import Testing

@testable import CommitLog

/// Threads read a log while its end is truncated and written again.
@Suite struct ConcurrentCutTests {
  private static let rounds = 500

  /// Tells threads when to end, and collects the faults that they find.
  private final class Findings: Sendable {
    let isOver = Atomic(false)
    let count = Atomic(0)
    private let faults = Mutex<[String]>([])

    var all: [String] { faults.withLock { $0 } }
    func add(_ fault: String) { faults.withLock { $0.append(fault) } }
  }

  private static func value(_ round: Int) -> [UInt8] { Array("\(round)".utf8) }

  /// Each round appends records with its number, and keeps only the first of them. So the log
  /// always has the values 0, 1, 2 ... n, n, n.
  private func write(_ log: SimulatedLog) throws {
    for round in 0..<Self.rounds {
      for _ in 0..<20 { _ = try log.append([Record(value: Self.value(round))]) }
      try log.truncateSuffix(from: UInt64(round) + 1)
      // Keeps the log short, so that readers are mostly near its end.
      if round % 8 == 0 { try log.truncatePrefix(before: UInt64(round)) }
    }
  }

  /// What is wrong with records that were read in one call; nil if nothing is.
  private static func flaw(_ records: [Record], from first: UInt64) -> String? {
    let numbers = records.map { Int(String(decoding: $0.value, as: UTF8.self)) ?? -1 }
    guard let last = numbers.last else { return nil }
    let expected = records.indices.map { min(Int(first) + $0, last) }
    return numbers == expected ? nil : "from \(first): \(numbers)"
  }

  private func run(
    _ look: @escaping @Sendable (SimulatedLog, Findings) throws(CommitLogError) -> Void
  ) throws {
    let log = try SimulatedLog("/log", disk: SimulatedDisk(), options: .small(TestClock()))
    let findings = Findings()
    let threads = [DiskThread(), DiskThread()]
    for thread in threads {
      thread.run {
        while !findings.isOver.load(ordering: .relaxed) {
          do throws(CommitLogError) {
            try look(log, findings)
          } catch {
            findings.add("\(error)")
          }
          findings.count.add(1, ordering: .relaxed)
        }
      }
    }
    try write(log)
    findings.isOver.store(true, ordering: .relaxed)
    for thread in threads { thread.stop() }
    #expect(findings.all.prefix(3) == [])
    #expect(findings.count.load(ordering: .relaxed) > 20)
  }

  @Test func `reads during truncateSuffix return the log as it was at one moment`() throws {
    try run { (log, findings) throws(CommitLogError) in
      let first = log.offsets.lowerBound
      do throws(CommitLogError) {
        let records = try LogReader(log, reach: .disk).read(
          from: first, maxRecords: 1_000, maxBytes: 1 << 20)
        if let flaw = Self.flaw(records, from: first) { findings.add(flaw) }
      } catch .offsetTruncated {
        // The start has moved since `offsets` was read.
      }
    }
  }

  @Test func `a backup during truncateSuffix succeeds, or reports that the log has changed`() throws
  {
    try run { (log, findings) throws(CommitLogError) in
      do throws(CommitLogError) {
        var writer = try BackupWriter(log)
        _ = writer.frameBytes
        while try writer.next() != nil { _ = writer.frameBytes }
      } catch .changedDuringBackup {
        // Some of the records in the backup were truncated.
      }
    }
  }

  @Test func `an idle reader does not keep removed segments open`() throws {
    let log = try SimulatedLog("/log", disk: SimulatedDisk(), options: .small(TestClock()))
    for number in 0..<40 { _ = try log.append([Record(value: Self.value(number))]) }
    let reader = LogReader(log, reach: .disk)
    #expect(try reader.read(from: 0, maxRecords: 100, maxBytes: 1 << 20).count == 40)
    weak let first = log.currentView.segments[0]
    #expect(first != nil)
    try log.truncatePrefix(before: 30)
    #expect(first == nil)
    #expect(try reader.read(from: 30, maxRecords: 100, maxBytes: 1 << 20).count == 10)
  }
}
