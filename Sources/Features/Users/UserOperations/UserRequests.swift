import AccessControl
import AccessGate
import ClusterProtocol
import LogAPI
import LogOperations
import LogState
import Passwords
import Protobuf

extension MethodRouter {
  mutating func addUsers(_ gate: AccessGate) {
    let make = { @Sendable (call: MethodCall) -> UserRequests in
      UserRequests(
        core: call.core, operations: UserOperations(on: call.core, gate, by: call.caller))
    }
    add(.createUser, UserRequests.create, of: make)
    add(.rotatePassword, UserRequests.rotate, of: make)
    add(.deleteUser, UserRequests.delete, of: make)
    add(.changeRules, UserRequests.changeRules, of: make)
    add(.listUsers, UserRequests.users, of: make)
    add(.listRules, UserRequests.rules, of: make)
    add(forwarded: UserOperations.forwardedMethod) {
      request, caller, core async throws(OperationError) in
      try await UserOperations(on: core, gate, by: caller)
        .change(AccessChanges(request: request).changes).serialized()
    }
  }
}

/// The handlers of the service `log.v1.Users`. Any server, any thread.
private struct UserRequests {
  /// A page ends with the subject that fills it.
  private static let itemsPerPage: Int = 500

  let core: LogServiceCore
  let operations: UserOperations

  func create(_ request: CreateUserRequest) async throws(OperationError) -> ChangeAccessResponse {
    try await change(
      [setting(request.password, of: request.name, .create)]
        + Array(granting: request.grant.map(RuleReview(operations.gate).spelling)))
  }

  func rotate(_ request: RotatePasswordRequest) async throws(OperationError) -> ChangeAccessResponse
  {
    var rotation: AccessChange = try await setting(request.password, of: request.name, .rotate)
    (rotation.keepOldSeconds, rotation.passwordTime) = (request.keepOldSeconds, core.clock())
    return try await change([rotation])
  }

  func delete(_ request: DeleteUserRequest) async throws(OperationError) -> ChangeAccessResponse {
    try await change([AccessChange(.delete, of: UserOperations.subject(of: request.name))])
  }

  private func change(_ changes: [AccessChange]) async throws(OperationError)
    -> ChangeAccessResponse
  {
    let isUnchanged: Bool = keepsUser(changes[0])
    var response: ChangeAccessResponse = try await operations.change(changes)
    response.userUnchanged = isUnchanged
    return response
  }

  func changeRules(_ request: ChangeRulesRequest) async throws(OperationError)
    -> ChangeAccessResponse
  {
    let review = RuleReview(operations.gate)
    let revocation = try Revocation(request, review)
    let changes: [AccessChange] = try Array(
      granting: request.grant.map(review.spelling), revoking: revocation.rules)
    let response: ChangeAccessResponse = try await operations.change(changes)
    try revocation.confirm(changes, response, RuleReview(operations.gate))
    return response
  }

  /// Whether the user has this password already or, for a deletion, does not exist.
  private func keepsUser(_ change: AccessChange) -> Bool {
    let old: SubjectAccess? = operations.gate.users.table[change.subject]
    guard change.kind != .delete else { return old?.isUser == false }
    let current: [PasswordVerifier] = old?.verifiers.filter(\.isCurrent) ?? []
    return !current.isEmpty && current.allSatisfy(change.verifiers.contains)
  }

  private func setting(_ password: String, of name: String, _ kind: AccessChange.Kind)
    async throws(OperationError) -> AccessChange
  {
    var change = AccessChange(kind, of: try UserOperations.subject(of: name))
    let bytes = Array(password.utf8)
    guard (1...PasswordLogin.maxPasswordBytes).contains(bytes.count),
      bytes.allSatisfy({ $0 >= 0x20 && $0 != 0x7F }), !PasswordLogin.isToken(bytes)
    else {
      throw .invalid(
        "password",
        "must have 1 to \(PasswordLogin.maxPasswordBytes) bytes and no control character, and not look like an access token"
      )
    }
    let old: [PasswordVerifier] = try await operations.current()[change.subject]?.verifiers ?? []
    let login = PasswordLogin(name: name, password: bytes)
    guard let verifiers = await operations.gate.passwords.newVerifiers(for: login, like: old) else {
      throw .notReady
    }
    change.verifiers = verifiers
    return change
  }

  func users(_ request: ListUsersRequest) async throws(OperationError) -> ListUsersResponse {
    let found: [SubjectAccess] = try await operations.current()
      .subjects(after: UserName.prefix + request.after).filter(\.isUser)
    var response = ListUsersResponse()
    response.users = found.prefix(Self.itemsPerPage).map { (user: SubjectAccess) -> UserInfo in
      var info = UserInfo()
      info.name = UserName.name(in: user.subject) ?? user.subject
      info.mechanisms = user.verifiers.filter(\.isCurrent).map(\.hash.mechanism).sorted()
      (info.passwordSetUnixNano, info.rules) = (user.passwordTime, UInt32(user.rules.count))
      let end: UInt64 = (user.verifiers.map(\.notAfter).max() ?? 0) &* 1_000_000_000
      if end > core.clock() { info.oldPasswordEndUnixNano = end }
      return info
    }
    response.more = found.count > response.users.count
    return response
  }

  func rules(_ request: ListRulesRequest) async throws(OperationError) -> ListRulesResponse {
    var response = ListRulesResponse()
    let table: AccessTable = try await operations.current()
    let review = RuleReview(operations.gate, table: table)
    let meant: [String] = review.subjects(meantBy: request.subject).filter { table[$0] != nil }
    let isCertificate: Bool = LooseName.certificate(in: request.subject) != nil
    let wanted: ArraySlice<String> = meant.prefix(isCertificate ? 2 : 1)
    for access in table.subjects(after: request.after)
    where !access.rules.isEmpty
      && (request.subject.isEmpty || wanted.contains { $0.isExactly(access.subject) })
    {
      response.more = response.rules.count >= Self.itemsPerPage
      if response.more { break }
      response.warnings += review.warnings(about: access.rules, of: access.subject)
      response.rules += access.rules.map { AccessRule($0, of: access.subject) }
    }
    return response
  }
}

extension AccessTable {
  fileprivate func subjects(after last: String) -> ArraySlice<SubjectAccess> {
    all.drop { !last.utf8.lexicographicallyPrecedes($0.subject.utf8) }
  }
}
