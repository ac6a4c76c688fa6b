import CommitLog
import Replication
import LogState

/// What one idempotent Kafka producer does in one partition. It repeats each record until that is acknowledged.
struct PartitionProducer {
  private final class Attempt: AppendCaller {
    let subject: String = TopicClients.subject
    var cut: LogFailure?
    var answer: Result<UInt64, LogFailure>?
    var hasUnanswered: Bool { false }

    func committed(_ requests: UnsafeBufferPointer<AppendBatch.Request>, term: UInt64) {
      answer = .success(requests[0].firstOffset)
    }

    func failed(_ request: AppendBatch.Request, _ failure: LogFailure) {
      answer = .failure(failure)
    }
  }

  static let keys: [[UInt8]] = (0..<7).map { [$0] }

  let log: String
  private var stamp: ProducerStamp = ProducerStamp(id: 1 << 62, epoch: 0, sequence: 0)
  private var attempt: Attempt?

  init(_ log: String) { self.log = log }

  static func value(_ stamp: ProducerStamp, in log: String) -> [UInt8] {
    Array("\(log) \(stamp.epoch) \(stamp.sequence)".utf8)
  }

  /// Every partition gets all keys, so that a key moves when its topic grows.
  static func key(_ stamp: ProducerStamp, in log: String) -> [UInt8] {
    keys[Int((stamp.sequence &* stamp.sequence &+ UInt64(log.utf8.last ?? 0)) % UInt64(keys.count))]
  }

  /// Takes the answer to the last request, if there is one, and returns the next request.
  mutating func request(losesAnswer: Bool, _ checker: inout TopicChecker) -> AppendBatch {
    if let answer = attempt?.answer {
      checker.check(answer, to: stamp, in: log)
      switch answer {
      case .success: if !losesAnswer { stamp.sequence += 1 }
      case .failure(.producer):
        stamp = ProducerStamp(id: stamp.id, epoch: stamp.epoch + 1, sequence: 0)
      case .failure: break
      }
    }
    let (next, batch): (Attempt, AppendBatch) = (Attempt(), AppendBatch())
    (attempt, batch.isSequenced) = (next, true)
    batch.add(
      [Record(value: Self.value(stamp, in: log), key: Self.key(stamp, in: log))], log: log,
      wantsInlineFailure: true,
      condition: .init(producer: stamp), for: next)
    return batch
  }
}
