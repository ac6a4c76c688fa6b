import GRPCWire

/// Stands in for the handler of a call that cannot start yet, as while its password is checked. It keeps the input undecoded. No
/// flow-control window is returned, so that is little.
final class PostponedCall: ServerCallHandler {
  fileprivate var input: [UInt8] = []
  fileprivate var isComplete: Bool = false
  private let metadataBytes: Int
  private let onEnd: () -> Void

  fileprivate init(metadataBytes: Int, onEnd: @escaping () -> Void) {
    (self.metadataBytes, self.onEnd) = (metadataBytes, onEnd)
  }

  var bytes: Int { metadataBytes + input.count }

  func keep(_ chunk: UnsafeRawBufferPointer) { input += chunk }

  func receive(_ message: UnsafeRawBufferPointer, on call: ServerCall) {}
  func receiveEnd(on call: ServerCall) { isComplete = true }
  func ended(_ reason: CallEnd, on call: ServerCall) {
    call.metadata = Metadata()
    onEnd()
  }
}

extension ServerCall {
  var postponed: PostponedCall? { dropsRequest ? handler as? PostponedCall : nil }

  /// Lets a starting call wait until `resume`. For `RPCMethod.refusal`, whose status is then ignored, or for
  /// `RPCMethod.start`, which returns the result.
  /// - Parameter onEnd: called if the call ends before.
  @discardableResult
  package func postpone(onEnd: @escaping () -> Void = {}) -> any ServerCallHandler {
    let bytes: Int = metadata.entries.reduce(0) {
      $0 + 64 + $1.name.utf8.count + $1.value.utf8.count
    }
    let postponed = PostponedCall(metadataBytes: bytes, onEnd: onEnd)
    (handler, dropsRequest) = (postponed, true)
    return postponed
  }

  /// Starts a postponed call, as if all its input arrived now.
  package func resume() {
    guard let postponed, let owner else { return }
    (handler, dropsRequest) = (nil, false)
    dropQueued()
    if let counted = counted.take() { owner.loop.openCalls.end(counted) }
    owner.admit(self)
    if !postponed.input.isEmpty { postponed.input.withUnsafeBytes { received($0) } }
    if postponed.isComplete { receivedEnd() }
  }
}
