import LogGroup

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
  }

  /// A step takes no further batch once it has expanded to this size, so that other requests get their turn.
  private static let enoughBytes = 1 << 20

  let subject: String
  var cut: LogFailure?
  /// `ProduceOrder` keeps the order of the answers.
  var hasUnanswered: Bool { false }
  /// Gets the outcome of each submitted batch, and its share of `storedBytes`.
  var onOutcome: ((_ place: Int, Result<UInt64, BatchRefusal>, _ bytes: Int) -> Void)?
  /// The first partition that is left for the next step.
  private(set) var end: Int
  private(set) var refusals: [(place: Int, refusal: BatchRefusal)] = []
  private(set) var storedBytes = 0
  /// Includes refused batches.
  private(set) var expandedBytes = 0
  /// Whether the batch at `end` is too large for this step, but perhaps not for the server.
  private(set) var needsMoreMemory = false
  private let limits: BatchConverter.Limits
  private var inputs: [Input]
  private var unanswered: ArraySlice<Int> = []

  init(_ inputs: [Input], before end: Int, by subject: String, _ limits: BatchConverter.Limits) {
    (self.inputs, self.end, self.subject, self.limits) = (inputs, end, subject, limits)
  }

  var isEmpty: Bool { inputs.isEmpty }

  /// The earlier batches, and the last one both decompressed and converted.
  var maxMemory: Int { Self.enoughBytes + 2 * limits.batchBytes }

  func refuseAll(_ refusal: BatchRefusal) { refusals = inputs.map { ($0.place, refusal) } }

  func convert(into target: AppendBatch) {
    var converter = BatchConverter(limits)
    for input in exchange(&inputs, with: []) {
      guard expandedBytes < Self.enoughBytes else { return end = input.place }
      target.begin()
      do {
        let (bytes, stamp) = try converter.add(input.batch, to: target)
        target.keep(
          bytes: bytes, log: input.log, wantsInlineFailure: true, condition: .init(producer: stamp),
          for: self)
        unanswered.append(input.place)
        storedBytes += bytes
      } catch {
        target.drop()
        needsMoreMemory =
          converter.expandedBytes > limits.batchBytes
          && limits.batchBytes < ProduceLimits.batchBytes
        if needsMoreMemory { return end = input.place }
        refusals.append((input.place, error))
      }
      expandedBytes += converter.expandedBytes
    }
  }

  func committed(_ requests: UnsafeBufferPointer<AppendBatch.Request>, term: UInt64) {
    for request in requests { report(.success(request.firstOffset), request) }
  }

  func failed(_ request: AppendBatch.Request, _ failure: LogFailure) {
    report(.failure(BatchRefusal(failure)), request)
  }

  private func report(_ outcome: Result<UInt64, BatchRefusal>, _ request: AppendBatch.Request) {
    let place = unanswered.removeFirst()
    onOutcome?(place, outcome, request.bytes)
  }
}
