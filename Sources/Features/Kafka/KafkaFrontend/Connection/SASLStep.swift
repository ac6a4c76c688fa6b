import AccessGate
import GRPCWire
import KafkaWire
import Passwords

/// The message that a client has to send next in a SASL exchange.
enum SASLStep: Sendable {
  case first(SASLMechanism)
  case proof(ScramExchange, PasswordCheck.Challenge)

  /// What an accepted message leads to.
  enum Progress: Sendable {
    case continued(SASLStep, reply: [UInt8])
    case identified(Caller, reply: [UInt8] = [])
  }

  typealias Verdict = Result<Progress, Status>

  enum Check {
    case done(Verdict)
    /// It may wait for a hash, for the leader, or as the penalty for a wrong password.
    case pending(@Sendable () async -> Verdict)
  }

  func check(_ message: [UInt8], from host: String, _ gate: AccessGate) throws(SASLFailure) -> Check
  {
    switch self {
    case .first(let mechanism):
      return Self.check(try mechanism.claim(in: message), from: host, gate)
    case .proof(let exchange, let challenge):
      let found: (proof: [UInt8], signed: [UInt8])
      do { found = try exchange.proof(in: message) } catch {
        throw SASLFailure(invalid: error.reason)
      }
      return .pending {
        await gate.passwords.check(proof: found.proof, of: found.signed, after: challenge).map {
          .identified($0.caller, reply: ScramExchange.confirmation(signature: $0.signature))
        }
      }
    }
  }

  private static func check(_ claim: SASLMechanism.Claim, from host: String, _ gate: AccessGate)
    -> Check
  {
    switch claim {
    case .token(let authorization):
      return .done(gate.caller(nil, authorization: [authorization]).map { .identified($0) })
    case .password(let login):
      if let known = gate.passwords.recall(login) { return .done(.success(.identified(known))) }
      return .pending { await gate.passwords.check(login, from: host).map { .identified($0) } }
    case .scram(let opening, let hash):
      return .pending {
        await gate.passwords.challenge(for: opening.user, by: hash).map { challenge in
          let exchange = ScramExchange(
            opening, serverNonce: Secret.text(Secret.random()), salt: challenge.salt,
            iterations: challenge.iterations)
          return .continued(.proof(exchange, challenge), reply: exchange.challenge)
        }
      }
    }
  }
}

/// A failed step of SASL. The client gets the code, if there is one, and the connection is closed.
struct SASLFailure: Error {
  let code: KafkaErrorCode?
  let message: String
}

extension SASLFailure {
  init(invalid reason: String) {
    self.init(code: .saslAuthenticationFailed, message: "the SASL message is refused: \(reason)")
  }

  /// Clients give up after an error code, but reconnect without one.
  init(_ refusal: Status) {
    self.init(
      code: refusal.code == .unavailable ? nil : .saslAuthenticationFailed, message: refusal.message
    )
  }
}
