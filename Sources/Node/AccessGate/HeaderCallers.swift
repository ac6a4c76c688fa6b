import GRPCWire
import Glibc
import NIOCore
import Protobuf
import RPC

/// Identifies the calls of one gRPC connection that have an `authorization` header. Confined to its event loop.
///
/// Passwords are checked one at a time, so a wrong one holds up the connection's next guess. Calls with a header that was
/// accepted before go on: a proxy may send those of many users.
final class HeaderCallers: @unchecked Sendable {
  private struct Attempt {
    let header: String
    let login: PasswordLogin
    /// In the order of their arrival.
    var calls: [ServerCall]
  }

  private static let maxUsers: Int = 64
  private static let maxAttempts: Int = 64

  private let gate: AccessGate
  private var latest: (header: String, time: Int, rights: CallerRights)?
  /// By header.
  private var users: [[UInt8]: CallerRights] = [:]
  /// The first one is being checked, by `check`.
  private var attempts: [Attempt] = []
  private var check: Task<Void, Never>?

  init(_ gate: AccessGate) { self.gate = gate }

  deinit { check?.cancel() }

  /// Returns nil if it has postponed the call. Verifies a header once for many calls, and a refused token once a second.
  func rights(of call: ServerCall, _ headers: [String]) -> CallerRights? {
    if let latest, headers.count == 1, latest.header.isExactly(headers[0]),
      !latest.rights.isOutdated,
      latest.rights.caller != nil || latest.time == time(nil)
    {
      return latest.rights
    }
    let rights: CallerRights
    if let login = PasswordLogin(authorization: headers) {
      guard let known = user(headers[0], login) else { return postpone(call, headers[0], login) }
      rights = known
    } else {
      rights = CallerRights(gate) { gate.caller(nil, authorization: headers) }
    }
    if headers.count == 1 { latest = (headers[0], time(nil), rights) }
    return rights
  }

  private func user(_ header: String, _ login: PasswordLogin) -> CallerRights? {
    if let known = users[Array(header.utf8)], !known.isOutdated { return known }
    guard attempts.isEmpty, let caller = gate.passwords.recall(login) else { return nil }
    return remember(.success(caller), header)
  }

  private func remember(_ caller: Result<Caller, Status>, _ header: String) -> CallerRights {
    let rights = CallerRights(gate, rechecking: caller)
    guard rights.caller != nil else { return rights }
    if users.count >= Self.maxUsers { users = [:] }
    users[Array(header.utf8)] = rights
    return rights
  }

  /// Returns a refusal if too many wait.
  private func postpone(_ call: ServerCall, _ header: String, _ login: PasswordLogin)
    -> CallerRights?
  {
    if let place = attempts.firstIndex(where: { $0.header.isExactly(header) }) {
      attempts[place].calls.append(call)
    } else {
      guard attempts.count < Self.maxAttempts else {
        return CallerRights(gate) { .failure(.tooManyLogins) }
      }
      attempts.append(Attempt(header: header, login: login, calls: [call]))
    }
    call.postpone { [self, id = ObjectIdentifier(call)] in
      for place in attempts.indices {
        attempts[place].calls.removeAll { ObjectIdentifier($0) == id }
      }
    }
    if check == nil { checkNext() }
    return nil
  }

  private func checkNext() {
    attempts.removeAll(where: \.calls.isEmpty)
    guard let attempt = attempts.first else { return check = nil }
    let connection: ServerConnectionInfo = attempt.calls[0].connection
    check = Task {
      [weak self, gate, login = attempt.login, host = connection.host, loop = connection.eventLoop]
      in
      let result: Result<Caller, Status> = await gate.passwords.check(login, from: host)
      guard let self else { return }
      loop.execute { self.finish(with: result) }
    }
  }

  private func finish(with result: Result<Caller, Status>) {
    let attempt: Attempt = attempts.removeFirst()
    let rights: CallerRights = remember(result, attempt.header)
    for call in attempt.calls {
      call.tokenAuthorization = rights
      if rights.caller == nil { call.waitsOnPurpose = true }
      call.resume()
    }
    checkNext()
  }
}
