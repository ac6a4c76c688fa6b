import LogAPI
package import LogOperations
package import RPC

extension ServerCall: AppendRights {
  /// Nil if the call may append to any log.
  @inline(__always)
  var appendRights: (any AppendRights)? { mayUseAllObjects ? nil : self }

  package func refusal(ofAppendingTo log: String) -> OperationError? {
    objects.first == log ? nil : refusal(on: [log]).map { OperationError($0) }
  }

  /// A guard tells whether a key exists, so it needs the right to read its log.
  func refusal(ofGuardsIn request: ProduceRequestView) -> OperationError? {
    guard request.hasGuards, let authorization,
      let log = try? LogName.produced(to: request.log, with: request.partitioner),
      !authorization.permits("/log.v1.Log/Consume", on: log)
    else { return nil }
    return .aclDenied(subject: subject, action: "consume", object: log)
  }

  /// Continues a handler's `receive` with `done`, when another thread has parsed and validated the message.
  func prepare(
    _ message: UnsafeRawBufferPointer, _ validator: RequestValidator,
    then done: @escaping (inout ParsedRequest) -> Void
  ) {
    let request = PreparedRequest(copying: message, validator)
    continueInBackground(holding: message.count) {
      request.prepare()
    } then: {
      var parsed = request.parsed
      withExtendedLifetime(request) { done(&parsed) }
    }
  }
}
