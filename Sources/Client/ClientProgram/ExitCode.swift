package import DistlogClient

/// The exit codes of distlog-client. Scripts rely on them, so they do not change.
package enum ExitCode: Int32, CaseIterable, Sendable {
  case success = 0
  case failure = 1
  case unhealthy = 10
  case offsetOutOfRange = 11
  case precondition = 12
  case conflict = 13
  case usage = 64
  case noServer = 69
  case internalError = 70
  case localIO = 74
  case temporary = 75
  case protocolError = 76
  case permissionDenied = 77
  case configuration = 78
  case interrupted = 130

  package var meaning: String {
    switch self {
    case .success: "success; also if the reader of the output closed the pipe (consume | head)"
    case .failure: "any failure not listed below"
    case .unhealthy:
      "a check found a problem, `acl check` says denied, an erasure is incomplete, or a server has not confirmed one or a change of access"
    case .offsetOutOfRange:
      "the offset is out of range, or its record was deleted; `get`: the key has no value"
    case .precondition: "a precondition failed, such as --expect-offset"
    case .conflict:
      "a conflict: the guard's key or tag has a newer record, or an id belongs to another write"
    case .usage: "wrong usage: an unknown flag or an invalid value"
    case .noServer: "no server could be reached"
    case .internalError: "a bug in the server or in this program"
    case .localIO: "a local file or stream could not be read or written"
    case .temporary: "a temporary failure, such as a timeout or no leader: try again"
    case .protocolError: "TLS failed, or the peer is not a distlog server"
    case .permissionDenied: "permission denied"
    case .configuration: "a setting is wrong or missing, or a certificate file cannot be used"
    case .interrupted: "interrupted by Ctrl-C or SIGTERM; a second signal stops immediately"
    }
  }

  /// Whether a retry may succeed without a change of settings, certificates or access rules.
  package static func isRetryable(_ error: DistlogError) -> Bool {
    error.reason != .unknownHost
      && ![.protocolError, .permissionDenied, .configuration].contains(ExitCode(error))
  }

  package static var table: String {
    allCases.map { code in
      let number = String(code.rawValue)
      return String(repeating: " ", count: 5 - number.count) + number + "  " + code.meaning
    }.joined(separator: "\n")
  }
}
