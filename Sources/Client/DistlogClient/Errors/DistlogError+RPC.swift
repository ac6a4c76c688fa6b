internal import GRPCWire
internal import RPC

extension DistlogError {
  init(_ error: RPCError) {
    switch error {
    case .status(let status): self.init(status)
    case .limit(let status): self.init(status, .client)
    case .cancelled: self = .cancelled
    case .connect(_, _, let failure, let reason): self.init(failure, reason)
    }
  }

  private init(_ failure: RPCError.ConnectFailure, _ reason: String) {
    switch failure {
    case .tls:
      self.init(.secureConnection, reason: .tlsFailed, reason)
    case .protocol:
      self.init(.protocolViolation, reason: .notDistlog, reason)
    case .closed:
      self = .closed
    case .dns:
      self.init(.unreachable, reason: .unknownHost, reason)
    case .tcp, .timeout:
      self.init(.unreachable, reason: .unreachable, reason)
    }
  }

  /// Creates the error for a streaming call that ended with `status` or because the connection failed.
  init(_ status: Status, of call: ClientCall) {
    let error = call.error(status)
    self.init(error)
    if case .status = error, status.errorInfo() == nil, status.code == .unavailable {
      origin = .unreachable
      reason = ErrorReason.connectionLost.name
    }
  }

  /// Whether the same request may succeed later or on another server.
  package var isTransient: Bool {
    isConnectionFailure || code == "DEADLINE_EXCEEDED" || reason == .outcomeUnknown
      || reason == .rateLimited || awaitsPassword
  }

  /// Whether a worker repeats a call that has failed so for the client's whole timeout. If only another cluster answers, its own
  /// was restored or recovered, and will not come back.
  var isOutage: Bool { isTransient && reason != .clusterMismatch || isTokenExpired }

  /// Whether the password was refused, and the search for a server may yet find a new one in its file.
  var awaitsPassword: Bool { reason == .passwordInvalid && !isFinal }

  var awaitsCredentials: Bool { isTokenExpired || awaitsPassword }

  /// Whether the error no longer applies once a server has accepted the client.
  var delaysLogin: Bool { awaitsCredentials || reason == .notReady }

  /// Whether the server ended the call because the access token has expired. A new call sends the renewed token.
  var isTokenExpired: Bool { reason == .tokenExpired }

  /// Whether a read may succeed on another server. Includes timeouts, because a hung server returns no error.
  var mayRetryRead: Bool { isConnectionFailure || code == "DEADLINE_EXCEEDED" || awaitsPassword }

  /// Whether the connection failed or the server reported itself as unavailable.
  var isConnectionFailure: Bool {
    origin == .unreachable || (code == "UNAVAILABLE" && origin == .server && !isTransactionOpen)
  }

  /// Whether a read would have had to wait for a transaction. Another server would say the same.
  var isTransactionOpen: Bool { reason == .transactionOpen }
}
