import Replication
import LogState

/// One Produce request with one batch.
final class SequenceAttempt: AppendCaller {
  let client: SequenceClient
  let batch: SequenceClient.Batch
  let stamp: ProducerStamp
  let node: Int
  let arrival: UInt64
  /// What the port's `ResendWatch` says.
  var isOldest: Bool = false
  /// Whether an earlier batch was on its way to another server when this one was sent.
  var mayOvertake: Bool = false
  /// The last entry that the replica had applied when it got the request; 0 if the port has refused it.
  var appliedBefore: UInt64 = 0
  var answer: Result<UInt64, LogFailure>?
  var cut: LogFailure?

  init(_ batch: SequenceClient.Batch, of client: SequenceClient, to node: Int, at arrival: UInt64) {
    (self.client, self.batch, self.node, self.arrival) = (client, batch, node, arrival)
    stamp = batch.stamp
  }

  var subject: String { client.subject }
  var hasUnanswered: Bool { false }

  var outcome: SequenceErrorFilter.Outcome? {
    switch answer {
    case nil: nil
    case .success: .other
    case .failure(.producer(.tooOld)), .failure(.producer(.unknown)): .retried
    case .failure(.producer): .sequenceError
    case .failure: .retried
    }
  }

  /// - Parameter mayKeep: whether the cluster can store a batch as it was sent.
  func request(mayKeep: Bool) -> AppendBatch {
    let request = AppendBatch()
    request.isSequenced = true
    var condition: AppendBatch.Condition = .init(producer: stamp)
    condition.isOldest = isOldest
    if mayKeep, batch.number % 2 == 0 {
      request.begin()
      request.keep(
        bytes: LineBatch.add(batch.records, to: request), log: client.log, wantsInlineFailure: true,
        condition: condition, for: self)
      return request
    }
    request.add(
      batch.records, log: client.log, wantsInlineFailure: true, condition: condition, for: self)
    return request
  }

  func committed(_ requests: UnsafeBufferPointer<AppendBatch.Request>, term: UInt64) {
    answer = .success(requests[0].firstOffset)
  }

  func failed(_ request: AppendBatch.Request, _ failure: LogFailure) { answer = .failure(failure) }
}
