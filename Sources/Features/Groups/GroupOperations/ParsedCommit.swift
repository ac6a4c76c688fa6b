import ClusterProtocol
import GroupCoordinator
import LogAPI
import LogOperations
import Replication
import LogState
import Protobuf

/// A valid `CommitGroupRequest`. Its records are copied once, and never decoded.
package struct ParsedCommit {
  private static let maxErrorBytes = 1_024

  private(set) var commit = GroupCommit(member: 0, steps: [])
  /// The logs to which it appends.
  private(set) var logs: [String] = []

  init(_ message: UnsafeRawBufferPointer, _ validator: RequestValidator) throws(OperationError) {
    var (progress, appends) = ([GroupProgress](), [UnsafeRawBufferPointer]())
    let (maxSteps, maxLogs) = (Int(ConsumerGroup.maxSlots), AppendBatch.maxAtomicRequests)
    var reader = WireReader(message)
    do throws(ProtobufError) {
      while progress.count <= maxSteps, appends.count <= maxLogs, let tag = try reader.next() {
        switch tag {
        case .varint(2): commit.member = try reader.varint()
        case .length(3): try reader.message(appendingTo: &progress)
        case .length(4): appends.append(try reader.content())
        default: try reader.skip(tag)
        }
      }
    } catch {
      throw .undecodable(CommitGroupRequest.descriptorName, error)
    }
    guard appends.count <= maxLogs else { throw .invalid("appends", "more than \(maxLogs) logs") }
    guard (1...maxSteps).contains(progress.count), Set(progress.map(\.slot)).count == progress.count
    else { throw .invalid("progress", "there must be 1 to \(maxSteps), each for another slot") }
    guard progress.count(where: \.attempt) <= 1 else {
      throw .invalid("progress", "a member can attempt only one record at a time")
    }
    for (place, one) in progress.enumerated() { commit.steps.append(try Self.step(one, place)) }
    if !appends.isEmpty { try add(appends, validator) }
  }

  private static func step(_ progress: GroupProgress, _ place: Int) throws(OperationError)
    -> SlotStep
  {
    var step = SlotStep(
      slot: progress.slot, epoch: progress.epoch, from: progress.fromPosition,
      to: progress.toPosition)
    guard step.from <= step.to else {
      throw .invalid(
        "progress[\(place)].to_position",
        "it is before from_position: only ResetGroup moves a slot back")
    }
    guard !progress.attempt || !progress.release && progress.error.isEmpty else {
      throw .invalid("progress[\(place)].attempt", "cannot be combined with `release` or `error`")
    }
    (step.releases, step.isAttempt) = (progress.release, progress.attempt)
    (step.isRejected, step.retryAfterMs) = (progress.neverRetry, progress.retryAfterMs)
    if step.isRejected || step.retryAfterMs > 0 {
      guard !progress.error.isEmpty, !step.isRejected || step.retryAfterMs == 0 else {
        throw .invalid(
          "progress[\(place)]",
          "`never_retry` and `retry_after_ms` need `error`, and exclude each other")
      }
      guard step.retryAfterMs <= GroupSlotState.maxRetryAfterMs else {
        throw .invalid("progress[\(place)].retry_after_ms", "must be at most 7 days")
      }
    }
    if !progress.error.isEmpty { step.error = shortened(progress.error) }
    return step
  }

  /// What is kept of the error of a record.
  package static func shortened(_ error: String) -> String {
    var bytes = 0
    let kept = error.unicodeScalars.prefix {
      bytes += $0.utf8.count
      return bytes <= maxErrorBytes
    }
    return String(kept)
  }

  private mutating func add(
    _ appends: [UnsafeRawBufferPointer], _ validator: RequestValidator
  ) throws(OperationError) {
    guard commit.steps.contains(where: { $0.from < $0.to }) else {
      throw .invalid(
        "appends", "no slot advances, so a repeat of the request would append them again")
    }
    let outputs = GroupOutputs()
    var parsed = ParsedAppends(into: outputs, validator)
    for append in appends { try parsed.add(append) }
    (commit.outputs, logs) = (outputs, parsed.logs)
  }
}
