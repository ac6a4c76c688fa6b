import AccessGate
import GRPCWire
import HTTP1
import LogOperations
import LogState

extension HTTPFrontend {
  /// Finds out who makes the request: at once, unless a password has to be hashed. Responds if the caller is refused.
  func identify(_ reply: Reply, then done: @escaping (Caller) -> Void) {
    let client: HTTPClient = reply.exchange.client
    let headers: [String] = reply.request.values("authorization")
    let known: Result<Caller, Status> = gate.caller(
      client.identity, authorization: headers, anonymous: client.usesTLS ? nil : "anonymous")
    guard case .failure = known, let login = PasswordLogin(authorization: headers) else {
      return accept(known, reply, offersPasswords: headers.isEmpty, done)
    }
    reply.run { [gate, host = client.host] in
      await gate.passwords.check(login, from: host)
    } then: { [self] (result: Result<Caller, Status>) in
      guard reply.exchange.isOpen else { return }
      if case .failure = result { reply.waitsOnPurpose = true }
      let refusal: Status? = (try? result.get()).flatMap(gate.recheck)
      accept(refusal.map { .failure($0) } ?? result, reply, offersPasswords: true, done)
    }
  }

  private func accept(
    _ result: Result<Caller, Status>, _ reply: Reply, offersPasswords: Bool,
    _ done: (Caller) -> Void
  ) {
    switch result {
    case .success(let caller):
      reply.subject = caller.subject
      done(caller)
    case .failure(let refusal):
      // Browsers, and the clients of Java and Python, send a password only when they are asked for it.
      // A script with its own form sends X-Requested-With, so that the browser opens no dialog.
      if offersPasswords, reply.request.values("x-requested-with").isEmpty,
        refusal.code == .unauthenticated, gate.users.table.userCount > 0
      {
        reply.headers.append(("www-authenticate", "Basic realm=\"distlog\", charset=\"UTF-8\""))
      }
      reply.fail(OperationError(refusal))
    }
  }
}
