package import GRPCWire
import NIOCore

/// Where the request of a method names its object, such as a log.
package struct ObjectField: Sendable {
  let search: FieldSearch
  let denial: @Sendable (Status, String) -> Status

  /// - Parameters:
  ///   - numbers: text fields. The first in the request that is not empty counts.
  ///   - parent: the field whose first message has them; nil for the request itself.
  ///   - denial: puts the field's text into the status that has denied a call at its start.
  package init(
    _ numbers: [UInt64], in parent: UInt64? = nil,
    denial: @escaping @Sendable (Status, String) -> Status
  ) {
    (search, self.denial) = (FieldSearch(for: numbers, in: parent), denial)
  }
}

/// Like `RejectedCall`, for a caller that may use a method for no object. Its status names the object of the discarded request.
final class DeniedCall: ServerCallHandler {
  /// How long a stream of requests waits for its first message.
  private static let maxWait: TimeAmount = .seconds(1)

  private let status: Status
  private let denial: @Sendable (Status, String) -> Status
  private var search: FieldSearch
  private var timer: Scheduled<Void>?

  init(_ status: Status, _ field: ObjectField, _ call: ServerCall) {
    (self.status, denial, search) = (status, field.denial, field.search)
    call.dropsRequest = true
    guard call.shape.streamsRequests else { return }
    timer = call.eventLoop.assumeIsolated().scheduleTask(in: Self.maxWait) { call.finish(status) }
  }

  deinit { timer?.cancel() }

  func skim(_ chunk: UnsafeRawBufferPointer, on call: ServerCall) {
    search.feed(chunk)
    if call.shape.streamsRequests, search.outcome != nil { receiveEnd(on: call) }
  }

  func receive(_ message: UnsafeRawBufferPointer, on call: ServerCall) {}

  func receiveEnd(on call: ServerCall) {
    guard case .found(let text)? = search.outcome else { return call.finish(status) }
    call.finish(denial(status, text))
  }
}

extension RPCMethod {
  /// The handler of a call that `refusal` has refused at its start.
  func reject(_ call: ServerCall, with status: Status) -> any ServerCallHandler {
    guard status.code == .permissionDenied, let object else { return RejectedCall(status, call) }
    return DeniedCall(status, object, call)
  }
}
