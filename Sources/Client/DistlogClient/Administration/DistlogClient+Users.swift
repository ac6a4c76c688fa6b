internal import LogAPI
internal import Protobuf

// Changes need the action `access`. For lists, `cluster.read` is enough.
extension DistlogClient {
  /// Creates a user, and stores `rules` in the same step. `UserLogin.randomPassword()` makes a password.
  ///
  /// Throws USER_EXISTS if the user has another password. After an error with `isOutcomeUnknown`, repeat the call with
  /// the same password.
  public func createUser(_ name: String, password: String, granting rules: [ACLRule] = [])
    async throws(DistlogError) -> AccessUpdate
  {
    var request = CreateUserRequest()
    (request.name, request.password, request.grant) = (name, password, rules.map(\.message))
    return try await changeAccess(.createUser, request)
  }

  /// Replaces a user's password. The old one goes on working for `keepOld`, rounded up to seconds.
  public func rotatePassword(of name: String, to password: String, keepOld: Duration = .zero)
    async throws(DistlogError) -> AccessUpdate
  {
    guard keepOld >= .zero, keepOld <= .seconds(UInt32.max) else {
      throw DistlogError(
        .configuration, reason: .invalidArgument,
        "an old password can be kept for 0 to \(UInt32.max) seconds")
    }
    var request = RotatePasswordRequest()
    (request.name, request.password) = (name, password)
    request.keepOldSeconds = UInt32(
      keepOld.components.seconds + keepOld.components.attoseconds.signum())
    return try await changeAccess(.rotatePassword, request)
  }

  /// Deletes a user with its stored rules, and ends its calls. Throws USER_NOT_FOUND if there is none.
  public func deleteUser(_ name: String) async throws(DistlogError) -> AccessUpdate {
    var request = DeleteUserRequest()
    request.name = name
    return try await changeAccess(.deleteUser, request)
  }

  /// Returns the users, by name.
  public func users() async throws(DistlogError) -> [UserDescription] {
    var request = ListUsersRequest()
    var all: [UserDescription] = []
    while true {
      let page: ListUsersResponse = try await callLeader(
        path: LogMethod.listUsers.path, request.serialized(), isRepeatable: true)
      all += page.users.map { UserDescription($0) }
      guard page.more, let last = page.users.last else { return all }
      request.after = last.name
    }
  }

  /// Stores rules, all or none.
  public func grant(_ rules: [ACLRule]) async throws(DistlogError) -> AccessUpdate {
    var request = ChangeRulesRequest()
    request.grant = rules.map(\.message)
    return try await changeAccess(.changeRules, request)
  }

  /// Removes the stored rules with these subjects and objects that give no more than these actions. The result counts them.
  ///
  /// Afterwards, throws RIGHT_REMAINS if another rule has the same effect: a wider one, a role's, or one of the policy file.
  public func revoke(_ rules: [ACLRule]) async throws(DistlogError) -> AccessUpdate {
    var request = ChangeRulesRequest()
    request.revoke = rules.map(\.message)
    return try await changeAccess(.changeRules, request)
  }

  /// Removes all stored rules of a subject. Afterwards, throws RIGHT_REMAINS if it is still allowed anything.
  package func revokeAll(of subject: String) async throws(DistlogError) -> AccessUpdate {
    var request = ChangeRulesRequest()
    request.revokeAll = subject
    return try await changeAccess(.changeRules, request)
  }

  /// Returns the stored rules of a subject, or of all. Those of the policy file are not among them.
  /// `ClientConfiguration.onWarning` gets a line for each stored rule that has no effect.
  public func rules(of subject: String? = nil) async throws(DistlogError) -> [ACLRule] {
    try await rules(of: subject, warns: true)
  }

  package func rules(of subject: String?, warns: Bool) async throws(DistlogError) -> [ACLRule] {
    // A server would take it for all, whose rules the caller may go on to revoke.
    guard subject != "" else {
      throw DistlogError(.configuration, reason: .invalidArgument, "the subject is empty")
    }
    var request = ListRulesRequest()
    request.subject = subject ?? ""
    var all: [ACLRule] = []
    while true {
      let page: ListRulesResponse = try await callLeader(
        path: LogMethod.listRules.path, request.serialized(), isRepeatable: true)
      all += page.rules.map { ACLRule($0.subject, $0.action, on: $0.object, denies: $0.denies) }
      if warns { page.warnings.forEach(warnings.say) }
      guard page.more, let last = page.rules.last else { return all }
      request.after = last.subject
    }
  }

  private func changeAccess(_ method: LogMethod, _ request: some ProtobufMessage)
    async throws(DistlogError) -> AccessUpdate
  {
    let response: ChangeAccessResponse
    do throws(DistlogError) {
      // A repeated deletion would report that there is no such user.
      response = try await callLeader(
        path: method.path, request.serialized(), isRepeatable: false,
        mayRepeat: { method != .deleteUser })
    } catch var error {
      if error.isOutcomeUnknown {
        error.hint = "the change may be stored: `distlog-client user list` and `acl list` show that"
      }
      throw error
    }
    response.warnings.forEach(warnings.say)
    return AccessUpdate(response)
  }
}
