import GRPCWire
import KafkaWire
import Replication

/// Consecutive batches of a Produce request that are converted and submitted together.
///
/// Has one owner at a time, like its `AppendBatch`: any thread converts it, then the event loop takes the outcomes.
final class ProduceStep: AppendCaller, @unchecked Sendable {
  struct Input {
    /// Position among the request's partitions.
    let place: Int
    /// Nil for the default log.
    let log: String?
    let batch: ArraySlice<UInt8>
    let rules: BatchRules
    /// As in `AppendBatch.Condition`.
    let isOldest: Bool
  }

  /// Where a batch is stored, and the time of its append in nanoseconds; 0 for a repeat.
  typealias Outcome = Result<(offset: UInt64, time: UInt64), BatchRefusal>

  /// A step takes no further batch once it has expanded to this size, so that other requests get their turn.
  private static let enoughBytes = 1 << 20

  let subject: String
  var cut: LogFailure?
  /// `ProduceOrder` keeps the order of the answers.
  var hasUnanswered: Bool { false }
  /// Gets the outcome of each submitted batch, and its share of `storedBytes`.
  var onOutcome: ((_ place: Int, Outcome, _ bytes: Int) -> Void)?
  /// The first partition that is left for the next step.
  private(set) var end: Int
  private(set) var refusals: [(place: Int, refusal: BatchRefusal)] = []
  private(set) var storedBytes = 0
  /// Includes refused batches.
  private(set) var expandedBytes = 0
  /// Whether the batch at `end` is too large for this step, but perhaps not for the server.
  private(set) var needsMoreMemory = false
  /// The submitted batches by their places in the `AppendBatch`, with the traces of their records. Only while tracing is on.
  private(set) var traces: [(request: Int, contexts: [TraceContext])] = []
  /// The request's transactional id, escaped.
  private let transaction: String?
  private let maxBatchBytes: Int
  private let isTracing: Bool
  private var inputs: [Input]
  private var unanswered: ArraySlice<Int> = []

  init(
    _ inputs: [Input], before end: Int, by subject: String, in transaction: String?,
    maxBatchBytes: Int, isTracing: Bool
  ) {
    (self.inputs, self.end, self.subject) = (inputs, end, subject)
    (self.maxBatchBytes, self.isTracing, self.transaction) = (maxBatchBytes, isTracing, transaction)
  }

  var isEmpty: Bool { inputs.isEmpty }

  /// The earlier batches, and the last one both decompressed and converted.
  var maxMemory: Int { Self.enoughBytes + 2 * maxBatchBytes }

  func refuseAll(_ refusal: BatchRefusal) { refusals = inputs.map { ($0.place, refusal) } }

  func convert(into target: AppendBatch) {
    var converter = BatchConverter(maxBatchBytes: maxBatchBytes, isTracing: isTracing)
    for input in exchange(&inputs, with: []) {
      guard expandedBytes < Self.enoughBytes else { return end = input.place }
      target.begin()
      do throws(BatchRefusal) {
        let (bytes, stamp, isTransactional) = try converter.add(
          input.batch, input.rules, to: target)
        var condition: AppendBatch.Condition = .init(producer: stamp)
        condition.isOldest = input.isOldest
        if isTransactional {
          guard let transaction else {
            throw BatchRefusal(
              .transactionalIdAuthorizationFailed,
              "a transactional batch needs a request with a transactional id")
          }
          condition.transaction = target.place(ofTransactionalID: transaction)
        }
        target.keep(
          bytes: bytes, log: input.log, wantsInlineFailure: true, condition: condition, for: self)
        if isTracing { traces.append((target.count - 1, converter.traces)) }
        unanswered.append(input.place)
        storedBytes += bytes
      } catch {
        target.drop()
        needsMoreMemory =
          converter.expandedBytes > maxBatchBytes
          && maxBatchBytes < ProduceLimits.batchBytes
        if needsMoreMemory { return end = input.place }
        refusals.append((input.place, error))
      }
      expandedBytes += converter.expandedBytes
    }
  }

  func committed(_ requests: UnsafeBufferPointer<AppendBatch.Request>, term: UInt64) {
    for request in requests { report(.success((request.firstOffset, request.timestamp)), request) }
  }

  func failed(_ request: AppendBatch.Request, _ failure: LogFailure) {
    report(.failure(BatchRefusal(failure)), request)
  }

  private func report(_ outcome: Outcome, _ request: AppendBatch.Request) {
    let place = unanswered.removeFirst()
    onOutcome?(place, outcome, request.bytes)
  }
}
