import LogGroup
import NIOCore

/// Answers the Produce requests of one connection in their order, because an answer depends on those before it.
final class ProduceOrder: KafkaConnectionState {
  private var open = CircularBuffer<ProduceRun>()
  private var filter = SequenceErrorFilter()

  func add(_ run: ProduceRun) { open.append(run) }

  func answerSettled() {
    while open.first?.isSettled == true {
      let run = open.removeFirst()
      run.hideSequenceErrors(with: &filter)
      run.answer(orClose: filter.isFull ? "Produce has failed for too many partitions" : nil)
    }
  }

  func closed() { open.removeAll() }
}
