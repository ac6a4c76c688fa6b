import ClusterProtocol
import CommitLog
import Maintenance
import Replication
import LogState
import SimulatedDisk

/// Looks up the keys of growing topics in one server process, as `get` does. Some indexes start over, as after an eviction.
final class TopicLookups {
  let incarnation: Int
  private let budget: KeyIndexBudget = .init(CompactionSettings())
  /// The offsets of each log at its last look-up, by id.
  private var seen: [UInt64: Range<UInt64>] = [:]
  private var rounds: Int = 0

  init(incarnation: Int) { self.incarnation = incarnation }

  /// Other checks judge the reads that fail.
  func run(in table: LogTable, _ reader: LogReader<SimulatedDisk>, _ checker: inout TopicChecker) {
    rounds += 1
    for first in TopicClients.topics.compactMap({ table[$0] }) where first.partitions > 1 {
      let logs: [NamedLog] = table.partitions(of: first)
      guard logs.allSatisfy({ $0.offsets.isEmpty || $0.start.index >= reader.firstKeptEntry })
      else { continue }
      let index: LookupIndex = budget.take(of: first.id)
      defer { if rounds % 5 != 0 { budget.keep(index, of: first.id) } }
      let ticket: UInt64 = index.begin(
        in: logs.map(\.id), changed: logs.indices.filter { seen[logs[$0].id] != logs[$0].offsets })
      for log in logs { seen[log.id] = log.offsets }
      let states: [IndexedLog] = logs.map { IndexedLog($0, of: table) }
      for key in PartitionProducer.keys {
        guard let (found, isSure) = try? lookUp(key, in: states, index, ticket, reader) else {
          break
        }
        checker.check(found, isSure: isSure, of: key, in: logs)
      }
    }
  }

  private func lookUp(
    _ key: [UInt8], in logs: [IndexedLog], _ index: LookupIndex, _ ticket: UInt64,
    _ reader: LogReader<SimulatedDisk>
  ) throws -> (found: KeyMatches.Match?, isSure: Bool)? {
    guard let matches = try index.find(key, in: logs, ticket: ticket, reader, reach: reader.reach)
    else { return nil }
    guard let latest = try matches.latest(reader) else { return (nil, true) }
    return (latest, try matches.partition(withLossAfter: latest, reader) == nil)
  }
}
