package import Protobuf

/// The final status of a call: a code, a message for users, and details for programs.
package struct Status: Error, Equatable, Sendable {
  package var code: StatusCode
  package var message: String
  /// A serialized google.rpc.Status, sent as `grpc-status-details-bin`; empty if there are no details.
  package var details: [UInt8]

  /// The `ErrorInfo` domain of all error reasons that distlog defines.
  package static let domain = "distlog"

  package static let ok = Status(.ok, "")

  package init(_ code: StatusCode, _ message: String, details: [UInt8] = []) {
    self.code = code
    self.message = message
    self.details = details
  }

  /// Creates a status with an `ErrorInfo` and optional further details.
  ///
  /// - Parameters:
  ///   - reason: the name of an `ErrorReason`, or a reason that another server has sent.
  ///   - violations: the invalid fields of the request, each with a description.
  ///   - retryAfter: how long the client should wait before a retry.
  ///   - localized: a message for the end user, in English.
  package init(
    _ code: StatusCode, _ message: String, reason: String, metadata: [(String, String)] = [],
    violations: [(field: String, description: String)] = [], retryAfter: Duration? = nil,
    localized: String? = nil
  ) {
    var status = StatusDetails(code: Int32(truncatingIfNeeded: code.rawValue), message: message)
    func add(_ detail: some ProtobufMessage) { status.details.append(AnyMessage(packing: detail)) }
    add(ErrorInfo(reason: reason, domain: Self.domain, metadata: StringMap(metadata)))
    if !violations.isEmpty {
      let fields = violations.map {
        BadRequest.FieldViolation(field: $0.field, description: $0.description)
      }
      add(BadRequest(fieldViolations: fields))
    }
    if let retryAfter { add(RetryInfo(retryDelay: DurationMessage(retryAfter))) }
    if let localized { add(LocalizedMessage(locale: "en-US", message: localized)) }
    self.init(code, message, details: status.serialized())
  }

  /// Creates a status with a declared reason. `code` replaces the reason's usual one.
  package init(
    reason: ErrorReason, as code: StatusCode? = nil, _ message: String,
    metadata: [(String, String)] = [], violations: [(field: String, description: String)] = [],
    retryAfter: Duration? = nil
  ) {
    self.init(
      code ?? reason.status, message, reason: reason.name, metadata: metadata,
      violations: violations, retryAfter: retryAfter)
  }

  /// The `ErrorInfo` in the details; nil if there is none, or if it cannot be parsed.
  package func errorInfo() -> ErrorInfo? { detail() }

  /// The metadata of the `ErrorInfo`, sorted by key; nil if there is no `ErrorInfo`.
  package func metadata() -> [(String, String)]? {
    errorInfo().map { $0.metadata.pairs.map { ($0.key, $0.value) } }
  }

  /// How long the peer asks to wait before a retry.
  package func retryDelay() -> Duration? {
    let info: RetryInfo? = detail()
    return info?.retryDelay?.duration
  }

  /// The first detail of the type `Message`. Details that cannot be parsed are ignored: they come from a peer and are
  /// only advice.
  package func detail<Message: ProtobufMessage>() -> Message? {
    guard !details.isEmpty else { return nil }
    guard let status = try? StatusDetails(serialized: details) else { return nil }
    for any in status.details where any.isA(Message.self) {
      return try? Message(serialized: any.value)
    }
    return nil
  }
}

extension Status: CustomStringConvertible {
  package var description: String {
    let reason = errorInfo().map { " (\($0.reason))" } ?? ""
    return message.isEmpty ? "\(code)\(reason)" : "\(code)\(reason): \(message)"
  }
}
