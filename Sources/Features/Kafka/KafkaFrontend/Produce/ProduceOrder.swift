import KafkaWire
import Replication
import LogState
import NIOCore

/// Follows the Produce requests of one connection in their order, because a batch's fate depends on those before it.
final class ProduceOrder: KafkaConnectionState {
  /// Memory for a partition in `filter` or `resends`.
  private static let bytesOfPartition: Int = 96

  private let memory: ConnectionMemory
  private var open = CircularBuffer<ProduceRun>()
  private var filter = SequenceErrorFilter()
  private var resends: ResendWatch = ResendWatch()
  private var countedBytes: Int = 0

  init(_ memory: ConnectionMemory) { self.memory = memory }

  func add(_ run: ProduceRun) { open.append(run) }

  /// Takes each batch, also one that will be refused unread. Returns whether it is its producer's oldest for certain.
  func arrived(_ stamp: ProducerStamp, count: UInt32, for log: String) -> Bool {
    resends.arrived(stamp, count: count, for: log)
  }

  /// Takes each batch's outcome: nil if it is stored. Returns whether the client must be told to retry instead.
  func hides(_ refusal: BatchRefusal?, of stamp: ProducerStamp?, in log: String)
    -> Bool
  {
    let outcome: SequenceErrorFilter.Outcome = refusal?.effect ?? .other
    if outcome == .other, let stamp { resends.settled(stamp, for: log, isStored: refusal == nil) }
    return filter.hides(outcome, in: log)
  }

  func answerSettled() {
    while open.first?.isSettled == true {
      let run = open.removeFirst()
      run.hideSequenceErrors()
      let bytes: Int = (filter.count + resends.count) * Self.bytesOfPartition
      memory.count(bytes - exchange(&countedBytes, with: bytes))
      // On a new connection, the client begins with its first unanswered batch.
      let isFull: Bool = max(filter.count, resends.count) > KafkaReader.maxElements
      run.answer(orClose: isFull ? "Produce has failed for too many partitions" : nil)
    }
  }

  func closed() { open.removeAll() }
}
