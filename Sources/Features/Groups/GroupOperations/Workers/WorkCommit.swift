import LogAPI
import LogOperations

/// The commit that follows from a receipt and a worker's results. Without I/O.
///
/// Each slot passes its records up to the first that is not handled, and the commit has the outputs of exactly those.
struct WorkCommit {
  static let inDoubt: String = "the result is stored already, or the record will come again"

  /// A slot on its way through its records.
  private struct Walk {
    var step: GroupProgress
    /// Why it takes no more results.
    var stop: String?
    var isOwned: Bool = true
  }

  private(set) var progress: [GroupProgress] = []
  private(set) var outputs: WorkOutputs
  private(set) var notAccepted: [(id: String, reason: String)] = []
  /// The number of slots that stop at a record without a result.
  private(set) var unanswered: Int = 0

  /// - Parameter owned: the member's slots, if they may differ from those of the receipt.
  init(
    _ results: [WorkResult], _ receipt: WorkReceipt, owned: [GroupSlot]?,
    _ validator: RequestValidator
  ) {
    outputs = WorkOutputs(validator)
    var walks: [Walk] = Self.walks(of: receipt, owned: owned)
    // In the order of the source, which the outputs then have too.
    var records: [(position: UInt64, walk: Int, result: Int?)] = []
    for (place, slot) in receipt.slots.enumerated() {
      for position in slot.records { records.append((position, place, nil)) }
    }
    records.sort { $0.position < $1.position }
    for (number, result) in results.enumerated() {
      let position: UInt64 = receipt.position(of: result.id) ?? .max
      let isInOrder: Bool = number < records.count && records[number].position == position
      guard let place = isInOrder ? number : records.firstIndex(where: { $0.position == position })
      else {
        notAccepted.append((result.id, "no record of the receipt's batch has this id"))
        continue
      }
      if records[place].result == nil {
        records[place].result = number
      } else {
        notAccepted.append((result.id, "the request has an earlier result with this id"))
      }
    }
    for record in records {
      take(record.result.map { results[$0] }, at: record.position, &walks[record.walk])
    }
    // A step that stays in its place ends an attempt. If the slot has changed, that would be a later one.
    let endsAttempt: Bool = receipt.isAttempt && owned == nil
    progress = walks.lazy.filter(\.isOwned).map(\.step).filter { $0.changesSlot || endsAttempt }
  }

  private static func walks(of receipt: WorkReceipt, owned: [GroupSlot]?) -> [Walk] {
    let states: [UInt32: GroupSlot]? = owned.map { Dictionary($0.map { ($0.slot, $0) }) { $1 } }
    return receipt.slots.map { slot in
      var step = GroupProgress(slot, to: slot.end)
      guard let states else { return Walk(step: step) }
      guard let state = states[slot.number], state.epoch == slot.epoch else {
        return Walk(step: step, stop: inDoubt, isOwned: false)
      }
      // Within an epoch, only this member has moved the slot.
      step.fromPosition = max(slot.from, state.position)
      step.toPosition = max(slot.end, state.position)
      return Walk(step: step)
    }
  }

  private mutating func take(_ result: WorkResult?, at position: UInt64, _ walk: inout Walk) {
    if let reason = walk.stop {
      if let result { notAccepted.append((result.id, reason)) }
      return
    }
    guard position >= walk.step.fromPosition else { return }
    func stop(_ why: String) {
      (walk.step.toPosition, walk.stop) = (
        position, "the record will come again, after an earlier one \(why)"
      )
    }
    guard let result else {
      unanswered += 1
      return stop("that has no result")
    }
    func fail(_ failure: WorkResult.Failure) {
      failure.write(to: &walk.step)
      if case .invalidOutput = failure {
        notAccepted.append((result.id, "the record has failed, by an \(walk.step.error)"))
      }
      stop("that was not handled")
    }
    if let failure = result.failure { return fail(failure) }
    switch outputs.add(result.outputs, of: result.id) {
    case .added: break
    case .noRoom:
      notAccepted.append(
        (
          result.id,
          "its outputs do not fit in one commit with the others: the record will come again"
        ))
      stop("whose outputs did not fit")
    case .invalid(let why): fail(.invalidOutput(why))
    }
  }
}

extension GroupProgress {
  var changesSlot: Bool { fromPosition < toPosition || !error.isEmpty }
}

extension WorkResult.Failure {
  /// What is stored as the record's error. It is never empty: that would be no failure.
  package var text: String {
    let error: String
    switch self {
    case .error(let text), .rejected(let text): error = text
    case .invalidOutput(let why): error = "invalid output: \(why)"
    case .retryAfter(let milliseconds, let text):
      let fraction = Double(milliseconds) / 1_000
      let seconds: String = milliseconds % 1_000 == 0 ? "\(milliseconds / 1_000)" : "\(fraction)"
      error = text.isEmpty ? "the handler has asked for a retry after \(seconds) s" : text
    }
    return error.isEmpty ? "the worker has named no cause" : ParsedCommit.shortened(error)
  }

  fileprivate func write(to step: inout GroupProgress) {
    step.error = text
    if case .retryAfter(let milliseconds, _) = self { step.retryAfterMs = max(1, milliseconds) }
    if case .rejected = self { step.neverRetry = true }
  }
}
