import ClusterProtocol
import LogState

/// The expected table of Kafka's producers, computed by code that the server does not use. Each simulated one has one log.
struct ReplayedSequences {
  private var producers: [UInt64: ProducerBatches] = [:]

  mutating func apply(_ change: ProducerBatches) {
    var new = change
    if let old = producers[change.producer], old.epoch == change.epoch {
      new.batches = (old.batches + change.batches).suffix(15)
    }
    producers[change.producer] = change.batches.isEmpty ? nil : new
  }

  func matches(_ table: SequenceTable) -> Bool {
    table.count == producers.count && table.states.allSatisfy { producers[$0.producer] == $0 }
  }
}
