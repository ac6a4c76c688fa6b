import CommitLog
import Indexing
import LogState
import SimulatedDisk

/// Looks up keys as `get` does, in one state of one server process.
struct SimulatedLookups {
  let state: AppliedState
  let indexes: TermIndexes<SimulatedDisk>
  let reader: LogReader<SimulatedDisk>

  /// The key's latest record in all partitions of the log, and the outcome that has it.
  func latest(_ key: [UInt8], in log: NamedLog) throws
    -> (match: LatestSearch.Match?, outcome: LatestSearch.Outcome)
  {
    var search = LatestSearch(key: key, in: log.id, isTopic: log.partitions > 1)
    for step in 0..<100_000 {
      let outcome: LatestSearch.Outcome = try search.step(
        { state }, indexes, reader, reach: step == 0 ? .memory : .bucket)
      switch outcome {
      case .unfinished: continue
      case .absent, .logDeleted: return (nil, outcome)
      case .found(let match), .open(let match, _), .unknown(let match, _): return (match, outcome)
      }
    }
    throw Breach("get: a search does not end")
  }
}
