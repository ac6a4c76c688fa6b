import AccessGate
import GRPCWire
import Glibc
import KafkaWire
import TLS

/// Who the client of a connection is: the holder of its certificate, "anonymous" without TLS or, once it begins SASL, the
/// subject of its access token or its user.
final class ClientSession {
  private typealias Identity = (shared: SharedCaller, refusal: () -> Status?)

  private let gate: AccessGate
  private let tls: TLSSession?
  private let host: String
  /// The TLS configuration by which the client's certificate was last checked.
  private var checkedBy: TLSContext?
  private var hasBegunSASL = false
  private var awaited: SASLStep?
  /// After version 0 of the handshake, the messages of SASL are bare: they have no request header.
  private var isBare: Bool = false
  private var loggedIn: Identity?
  private var certified: Identity?
  /// Why the gate has last refused to set `certified`.
  private var postponement: Status?
  /// Whether a request has run as `caller`, whose subject must then stay the same.
  private(set) var isInUse = false

  init(_ gate: AccessGate, _ tls: TLSSession?, host: String) {
    self.host = host
    self.gate = gate
    self.tls = tls
    checkedBy = tls?.context
  }

  /// Nil if the client has not authenticated.
  var caller: Caller? { shared?.caller }

  var shared: SharedCaller? {
    if hasBegunSASL { return loggedIn?.shared }
    if certified == nil, tls == nil || tls?.peerIdentity != nil {
      switch gate.caller(tls?.peerIdentity, anonymous: "anonymous") {
      case .success(let caller): certified = identity(of: caller)
      case .failure(let refusal): postponement = refusal
      }
    }
    return certified?.shared
  }

  private func identity(of caller: Caller) -> Identity {
    (SharedCaller(caller, gate), gate.laterRefusal(of: caller))
  }

  /// The client's name for limits; nil if it has shown no credentials.
  var name: String? { loggedIn?.shared.caller.subject ?? tls?.peerIdentity?.holder }
  var awaitsBareMessage: Bool { isBare && awaited != nil }

  /// Whether the client has authenticated, or the rules let anonymous clients use logs.
  var isTrusted: Bool {
    guard let caller else { return false }
    return name != nil
      || ["produce", "consume", "describe"].contains {
        gate.permits(caller.subject, action: $0, on: nil)
      }
  }

  /// Why the client is no longer the caller that it was.
  func refusal() -> Status? {
    guard let identity = hasBegunSASL ? loggedIn : certified else { return nil }
    return identity.refusal() ?? identity.shared.refusal
  }

  /// Checks that certificate, token and password have neither expired nor been revoked.
  func check(by current: TLSContext?) throws(CloseReason) {
    if let refusal = refusal() { throw CloseReason(.authentication, refusal.message) }
    guard let tls, let identity = tls.peerIdentity else { return }
    if let current, checkedBy !== current {
      if let error = tls.recheckPeer(by: current) { throw CloseReason(.authentication, "\(error)") }
      checkedBy = current
    }
    guard identity.notAfter >= Int64(time(nil)) else {
      throw CloseReason(.authentication, "its certificate has expired")
    }
  }

  /// Admits a request that needs a caller.
  func use() throws(CloseReason) {
    guard isInUse || caller != nil else {
      throw CloseReason(
        .authentication,
        hasBegunSASL
          ? "a request came before the end of SASL"
          : postponement?.message ?? "the client has neither sent a certificate nor begun SASL")
    }
    isInUse = true
  }

  // MARK: SASL

  func begin(_ name: String, isBare: Bool) throws(SASLFailure) {
    guard awaited == nil, !isInUse || loggedIn != nil else {
      throw SASLFailure(
        code: .illegalSaslState, message: "SaslHandshake must precede other requests")
    }
    hasBegunSASL = true
    let name = PortLog.shortened(name)
    guard let mechanism = SASLMechanism(rawValue: name) else {
      throw SASLFailure(
        code: .unsupportedSaslMechanism,
        message: "the SASL mechanism \"\(name)\" is not supported: use one of "
          + SASLMechanism.allCases.map(\.rawValue).joined(separator: ", "))
    }
    (awaited, self.isBare) = (.first(mechanism), isBare)
  }

  /// Begins to check a message. `accept` must get the verdict before the next request starts.
  func authenticate(_ message: [UInt8]) throws(SASLFailure) -> SASLStep.Check {
    guard let step = awaited.take() else {
      throw SASLFailure(
        code: .illegalSaslState, message: "SaslAuthenticate must follow SaslHandshake")
    }
    return try step.check(message, from: host, gate)
  }

  /// Returns the server's message, and the time in which the client must authenticate again: 0 if it need not.
  func accept(_ verdict: SASLStep.Verdict) throws(SASLFailure) -> (
    reply: [UInt8], lifetimeMs: Int64
  ) {
    switch verdict {
    case .failure(let refusal): throw SASLFailure(refusal)
    case .success(.continued(let next, let reply)):
      awaited = next
      return (reply, 0)
    case .success(.identified(let new, let reply)):
      if let old = caller, !old.subject.utf8.elementsEqual(new.subject.utf8) {
        throw SASLFailure(
          code: .saslAuthenticationFailed,
          message: "the new credentials have another subject than the connection")
      }
      loggedIn = identity(of: new)
      guard new.notAfter != .max else { return (reply, 0) }
      // Clients compute in nanoseconds, which a distant expiry would overflow.
      return (reply, min(max(1, new.notAfter - Int64(time(nil))), Int64(Int32.max)) * 1000)
    }
  }
}
