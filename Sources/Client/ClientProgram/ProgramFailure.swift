package import DistlogClient
internal import Glibc
internal import JSON

/// An error that ends the program, with its message and exit code.
package struct ProgramFailure: Error, Equatable, Sendable {
  package var exitCode: ExitCode
  /// A reason code for programs, in upper case.
  package var code: String
  package var message: String
  package var hint: String?
  package var metadata: [String: String] = [:]
  package var isOutcomeUnknown = false

  package init(_ exitCode: ExitCode, code: String, _ message: String, hint: String? = nil) {
    self.exitCode = exitCode
    self.code = code
    self.message = message
    self.hint = hint
  }

  package init(_ exitCode: ExitCode, code: ErrorReason, _ message: String, hint: String? = nil) {
    self.init(exitCode, code: code.name, message, hint: hint)
  }

  package init(_ error: DistlogError, onQueue: Bool = false) {
    self.init(ExitCode(error), code: error.reason, error.message, hint: error.hint)
    metadata = error.metadata
    isOutcomeUnknown = error.isOutcomeUnknown
    if let denial = AccessDenial(error, onQueue: onQueue) {
      (message, hint) = (denial.message, denial.hint)
    }
    if error.code == "UNAUTHENTICATED", !error.isOutcomeUnknown {
      hint = Self.credentialsHint(error)
    }
  }

  private static func credentialsHint(_ error: DistlogError) -> String {
    switch ErrorReason(error.reason) {
    case .passwordInvalid:
      "check --user\(error.metadata["user"].map { " " + $0 } ?? "") (DISTLOG_USER) and its --password-file (DISTLOG_PASSWORD_FILE, DISTLOG_PASSWORD); "
        + "an administrator sets a new password with `distlog-client user rotate`"
    case .tokenExpired: "get a new access token for --token-file (DISTLOG_TOKEN_FILE)"
    case .tokenInvalid:
      "check the access token in --token-file (DISTLOG_TOKEN_FILE), or use only a certificate"
    default:
      "identify yourself with --cert and --key, with --user and --password-file, or with --token-file"
    }
  }

  /// The failure to report for an error that ended a command.
  package init(reporting error: any Error) {
    switch error {
    case let failure as ProgramFailure: self = failure
    case let error as DistlogError: self.init(error)
    case let failure as OutputSink.Failure: self = .output(failure)
    default: self.init(.failure, code: .failed, "\(error)")
    }
  }

  /// A failure without a message, for commands whose output already describes the problem.
  package static func alreadyReported(_ exitCode: ExitCode) -> ProgramFailure {
    ProgramFailure(exitCode, code: "", "")
  }

  package static func usage(_ message: String, hint: String? = nil) -> ProgramFailure {
    ProgramFailure(.usage, code: .usage, message, hint: hint)
  }

  package static func badCertificateFile(_ message: String, hint: String? = nil) -> ProgramFailure {
    ProgramFailure(.configuration, code: .badCertificateFile, message, hint: hint)
  }

  package static func io(_ message: String, hint: String? = nil) -> ProgramFailure {
    ProgramFailure(.localIO, code: .localIO, message, hint: hint)
  }

  /// A failed operation on a local file or stream, with the operating system's error message.
  package static func io(_ what: String, errno code: Int32) -> ProgramFailure {
    io("\(what): \(String(cString: strerror(code)))")
  }

  /// The keys of `metadata` whose values are numbers in JSON output. Other values stay text, even if all digits.
  private static let numbers: Set<String> = [
    "acknowledged", "alive", "computed", "end", "epoch", "expected", "given", "index", "lastOffset",
    "limit", "next", "next_offset", "number", "offset", "size", "stable_offset", "start", "term",
    "voters",
  ]

  /// The text for standard error: message and hint on separate lines, or one JSON object.
  package func text(asJSON: Bool, colour: Bool = false) -> String {
    if message.isEmpty { return "" }
    guard asJSON else {
      let label = colour ? "\u{1B}[1;31merror:\u{1B}[0m" : "error:"
      return label + (" \(message)\n" + (hint.map { "hint: \($0)\n" } ?? "")).escapingControls
    }
    var error = JSONObject()
    error.set("code", code)
    error.set("message", message)
    error.set("hint", hint)
    if isOutcomeUnknown { error.set("outcomeUnknown", true) }
    if !metadata.isEmpty {
      var pairs = JSONObject()
      for (name, value) in metadata.sorted(by: { $0.key < $1.key }) {
        if Self.numbers.contains(name), let number = UInt64(value) {
          pairs.set(name, number)
        } else {
          pairs.set(name, value)
        }
      }
      error.set("metadata", pairs)
    }
    return (["error": error] as JSONObject).text.escapingControls + "\n"
  }
}

extension ExitCode {
  /// Maps an error to its exit code.
  package init(_ error: DistlogError) {
    switch error.origin {
    case .unreachable:
      // A lost connection is not "no server could be reached": some records may already be in the log.
      self = error.isOutcomeUnknown || error.reason == .connectionLost ? .temporary : .noServer
    case .secureConnection, .protocolViolation: self = .protocolError
    case .configuration: self = .configuration
    case .server, .client: self = Self.of(code: error.code, reason: error.reason)
    }
  }

  private static func of(code: String, reason: String) -> ExitCode {
    switch code {
    case "OUT_OF_RANGE": .offsetOutOfRange
    case "NOT_FOUND" where reason == .keyNotFound: .offsetOutOfRange
    case "FAILED_PRECONDITION" where reason == .erasureIncomplete || reason == .unconfirmed:
      .unhealthy
    case "FAILED_PRECONDITION": .precondition
    case "PERMISSION_DENIED", "UNAUTHENTICATED": .permissionDenied
    // Not a temporary failure: a server belongs to another cluster, and a retry could write to that one.
    case "UNAVAILABLE" where reason == .clusterMismatch: .configuration
    case "ABORTED" where reason == .conflict: .conflict
    case "UNAVAILABLE", "DEADLINE_EXCEEDED", "ABORTED": .temporary
    case "RESOURCE_EXHAUSTED": reason == .messageTooLarge ? .failure : .temporary
    case "INTERNAL": .internalError
    case "UNIMPLEMENTED": .protocolError
    default: .failure
    }
  }
}
