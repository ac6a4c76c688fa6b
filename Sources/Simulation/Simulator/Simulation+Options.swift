package import Mutants
import Raft

extension Simulation {
  package struct Options: Sendable {
    package var seed: UInt64
    /// By default 3 for even seeds, and 5 for odd ones.
    package var nodes: Int
    /// Length of the run in simulated nanoseconds.
    package var duration: UInt64 = 60_000_000_000
    /// These three are drawn unless they are given: see `Draws`.
    package var profile: Profile?
    package var faults: Profile?
    package var features: [Feature]?
    package var plan: Plan?
    package var mutant: Mutant?
    /// Makes fdatasync do nothing. The oracle must detect the lost writes, which tests the oracle.
    package var ignoresSync = false
    /// Simulated time in nanoseconds from which `trace` gets every delivered message and every fault.
    package var traceFrom: UInt64 = .max
    package var trace: (@Sendable (String) -> Void)?

    package init(seed: UInt64) {
      self.seed = seed
      nodes = seed % 2 == 0 ? 3 : 5
    }
  }

  /// The result of a run: the first violated invariant, if any, and counters.
  package struct Verdict: Sendable, CustomStringConvertible {
    package let draws: Draws
    package var nodes: Int
    package var breach: String?
    /// Simulated time of the breach in nanoseconds.
    package var breachTime: UInt64 = 0
    package var events = 0
    package var faults = 0
    package var proposed = 0
    package var acknowledged = 0
    package var reads = 0
    /// Number of records that consumers received.
    package var consumed = 0
    /// Number of acknowledgements for which the disks of the voters were inspected.
    package var diskChecks = 0
    /// Number of acknowledged appends to named logs.
    package var namedAppends = 0
    /// Number of checked outputs of the consumer group.
    package var groupOutputs = 0
    /// Number of checked offsets of the group of Kafka clients.
    package var kafkaOffsets = 0
    /// Number of stored batches of Kafka's producers.
    package var sequencedBatches = 0
    /// How often retention has moved the start of a partition.
    package var partitionTrims: Int = 0
    /// Number of records that compaction has removed.
    package var removedRecords: Int = 0
    /// Number of committed transactions.
    package var transactions: Int = 0
    /// Number of handled jobs.
    package var jobs: Int = 0
    /// How often counts or the state of a job were compared with the model.
    package var comparisons: Int = 0
    /// Number of checked restores from the bucket.
    package var restores: Int = 0
    package var evictions: Int = 0
    /// How often a node was sent to the bucket for records that it lacked.
    package var referrals: Int = 0
    /// Number of snapshots that have not waited for the bucket.
    package var skips: Int = 0
    package var takeOvers: Int = 0
    /// Number of batches that a leader has answered before its own write.
    package var earlyAnswers: Int = 0
    /// Number of completed `Trial`s.
    package var trials: Int = 0
    /// How often each of the events without a field of its own has occurred.
    package var counts: [String: Int] = [:]
    package var backups = 0
    /// Number of times that damaged entries were replaced by copies from other nodes.
    package var repairs = 0
    /// Number of damaged segments that were removed instead of repaired, as the log start had moved past the damage.
    package var removals = 0
    /// Number of repeated requests that were answered as duplicates.
    package var repeats = 0
    package var elections = 0
    /// Number of committed membership changes.
    package var changes = 0
    /// Number of committed entries that moved the log start.
    package var trims = 0
    /// Number of segments that retention removed, on all nodes.
    package var segments = 0
    /// Number of segments that packs have replaced, and of answers with packed records, on all nodes.
    package var packed = 0
    package var fetches = 0
    /// Number of times that a node got an empty disk.
    package var wipes = 0
    /// Number of snapshots that replaced the log of a node.
    package var snapshots = 0
    /// FNV-1a hash of all events in order.
    package var traceHash: UInt64 = 0xCBF2_9CE4_8422_2325

    package var profile: Profile { draws.profile }

    /// All counts but those of events, faults and requests, by the names that `Profile.count` and `Feature.count` use.
    package var allCounts: [String: Int] {
      let named: [String: Int] = [
        "acknowledged requests": acknowledged, "new leaders": max(0, elections - 1),
        "appends to named logs": namedAppends, "linearizable reads": reads,
        "consumed records": consumed, "backups": backups, "repairs": repairs,
        "damaged segments removed": removals, "disk checks": diskChecks,
        "membership changes": changes, "log start moves": trims, "segments removed": segments,
        "segments packed": packed, "fetches": fetches, "snapshots": snapshots,
        "disks replaced": wipes, "group outputs": groupOutputs, "Kafka offsets": kafkaOffsets,
        "Kafka batches": sequencedBatches, "partition trims": partitionTrims,
        "removed records": removedRecords, "transactions": transactions, "restores": restores,
        "evictions": evictions, "referrals": referrals, "skips": skips, "take-overs": takeOvers,
        "early answers": earlyAnswers, "trials": trials, "jobs": jobs, "comparisons": comparisons,
      ]
      return named.merging(counts, uniquingKeysWith: +).filter { $0.value > 0 }
    }

    mutating func count(_ event: String, _ times: Int = 1) { counts[event, default: 0] += times }

    package var description: String {
      let outcome = breach.map { "BREACH at \(breachTime / 1_000_000) ms: \($0)" } ?? "ok"
      let counted: String = allCounts.sorted { $0.key < $1.key }.map { "\($1) \($0), " }.joined()
      return "seed \(draws.seed), \(nodes) nodes, \(draws): \(outcome); \(events) events, "
        + "\(faults) faults, \(proposed) requests, \(counted)trace \(String(traceHash, radix: 16))"
    }
  }
}
