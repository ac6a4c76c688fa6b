import ClusterProtocol
import LogState

/// The expected table of Kafka's producers, computed by code that the server does not use.
struct ReplayedSequences {
  /// By log and producer.
  private var producers: [[UInt64]: ProducerBatches] = [:]

  mutating func apply(_ change: ProducerBatches) {
    var new = change
    new.isTransactional = false
    if let old = producers[[change.log, change.producer]], old.epoch == change.epoch {
      new.batches = (old.batches + change.batches).suffix(15)
    }
    producers[[change.log, change.producer]] = change.batches.isEmpty ? nil : new
  }

  mutating func removeAll(of log: UInt64) { producers = producers.filter { $1.log != log } }

  func matches(_ table: SequenceTable) -> Bool {
    table.count == producers.count
      && table.states.allSatisfy { producers[[$0.log, $0.producer]] == $0 }
  }
}
