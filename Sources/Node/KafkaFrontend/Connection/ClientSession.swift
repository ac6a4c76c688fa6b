import AccessGate
import GRPCWire
import Glibc
import KafkaWire
import TLS

/// Who the client of a connection is: the holder of its certificate, "anonymous" without TLS or, once it begins SASL, the
/// subject of its access token.
final class ClientSession {
  /// A failed step of SASL. The client gets the code, if there is one, and the connection is closed.
  struct Failure: Error {
    let code: KafkaErrorCode?
    let message: String
  }

  private let gate: AccessGate
  private let tls: TLSSession?
  /// The TLS configuration by which the client's certificate was last checked.
  private var checkedBy: TLSContext?
  private var hasBegunSASL = false
  /// The mechanism whose message comes next. After version 0 of the handshake it is bare: it has no request header.
  private var awaited: (mechanism: SASLMechanism, isBare: Bool)?
  private var token: (caller: Caller, refusal: () -> Status?)?
  private var certified: Caller?
  /// Whether a request has run as `caller`, whose subject must then stay the same.
  private(set) var isInUse = false

  init(_ gate: AccessGate, _ tls: TLSSession?) {
    self.gate = gate
    self.tls = tls
    checkedBy = tls?.context
  }

  /// Nil if the client has not authenticated.
  var caller: Caller? {
    if hasBegunSASL { return token?.caller }
    if certified == nil, tls == nil || tls?.peerIdentity != nil {
      certified = try? gate.caller(tls?.peerIdentity, anonymous: "anonymous").get()
    }
    return certified
  }

  /// The client's name for limits; nil if it has shown no credentials.
  var name: String? { token?.caller.subject ?? tls?.peerIdentity?.holder }
  var awaitsBareMessage: Bool { awaited?.isBare ?? false }

  /// Whether the client has authenticated, or the rules let anonymous clients use logs.
  var isTrusted: Bool {
    guard let caller else { return false }
    return name != nil
      || ["produce", "consume", "describe"].contains {
        gate.permits(caller.subject, action: $0, on: nil)
      }
  }

  /// Why the client's access token is no longer valid.
  func refusal() -> Status? { token?.refusal() }

  /// Checks that certificate and token have neither expired nor been revoked.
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
          : "the client has neither sent a certificate nor begun SASL with an access token")
    }
    isInUse = true
  }

  // MARK: SASL

  func begin(_ name: String, isBare: Bool) throws(Failure) {
    guard awaited == nil, !isInUse || token != nil else {
      throw Failure(code: .illegalSaslState, message: "SaslHandshake must precede other requests")
    }
    hasBegunSASL = true
    let name = PortLog.shortened(name)
    guard let mechanism = SASLMechanism(rawValue: name) else {
      throw Failure(
        code: .unsupportedSaslMechanism,
        message: "the SASL mechanism \"\(name)\" is not supported: use OAUTHBEARER or PLAIN")
    }
    awaited = (mechanism, isBare)
  }

  /// Returns the time in which the client must authenticate again, in milliseconds.
  func authenticate(_ message: [UInt8]) throws(Failure) -> Int64 {
    guard let mechanism = awaited.take()?.mechanism else {
      throw Failure(code: .illegalSaslState, message: "SaslAuthenticate must follow SaslHandshake")
    }
    guard let authorization = mechanism.authorization(in: message) else {
      throw Failure(
        code: .saslAuthenticationFailed,
        message: "the \(mechanism.rawValue) message is malformed, or has no access token")
    }
    let new: Caller
    do { new = try gate.caller(nil, authorization: [authorization]).get() } catch {
      // Clients give up after an error code, but reconnect without one. By then, missing keys have been fetched.
      throw Failure(
        code: error.code == .unavailable ? nil : .saslAuthenticationFailed, message: error.message)
    }
    if let old = token?.caller, !old.subject.utf8.elementsEqual(new.subject.utf8) {
      throw Failure(
        code: .saslAuthenticationFailed,
        message: "the new access token has another subject than the connection")
    }
    token = (new, gate.laterRefusal(of: new))
    // Clients compute in nanoseconds, which a distant expiry would overflow.
    return min(max(1, new.notAfter - Int64(time(nil))), Int64(Int32.max)) * 1000
  }
}
