package import Protobuf

/// A rule that is stored in the cluster.
package struct AccessRule: APIMessage {
  package var subject: String = ""
  package var object: String = ""
  package var action: String = ""
  package var denies: Bool = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "subject", \.subject), .string(2, "object", \.object),
    .string(3, "action", \.action), .bool(4, "denies", \.denies),
  ]
}

package struct CreateUserRequest: APIMessage {
  package var name: String = ""
  package var password: String = ""
  package var grant: [AccessRule] = []

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "name", \.name), .string(2, "password", \.password), .messages(3, "grant", \.grant),
  ]
}

package struct RotatePasswordRequest: APIMessage {
  package var name: String = ""
  package var password: String = ""
  package var keepOldSeconds: UInt32 = 0

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "name", \.name), .string(2, "password", \.password),
    .uint32(3, "keep_old_seconds", \.keepOldSeconds),
  ]
}

package struct DeleteUserRequest: APIMessage {
  package var name: String = ""

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "name", \.name)
  ]
}

package struct ChangeRulesRequest: APIMessage {
  package var grant: [AccessRule] = []
  package var revoke: [AccessRule] = []
  package var revokeAll: String = ""

  package init() {}

  package static let table: [TableField<Self>] = [
    .messages(1, "grant", \.grant), .messages(2, "revoke", \.revoke),
    .string(3, "revoke_all", \.revokeAll),
  ]
}

/// The result of a change that is stored.
package struct ChangeAccessResponse: APIMessage {
  /// The servers that have not confirmed that it is in force.
  package var unconfirmed: [String] = []
  package var warnings: [String] = []
  /// The numbers of rules that were added and removed.
  package var granted: UInt32 = 0
  package var revoked: UInt32 = 0
  /// The user had this password already or, for a deletion, there were only rules for its name.
  package var userUnchanged: Bool = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .strings(1, "unconfirmed", \.unconfirmed), .strings(2, "warnings", \.warnings),
    .uint32(3, "granted", \.granted), .uint32(4, "revoked", \.revoked),
    .bool(5, "user_unchanged", \.userUnchanged),
  ]
}

package struct ListUsersRequest: APIMessage {
  /// The last name of the previous page.
  package var after: String = ""

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "after", \.after)
  ]
}

package struct ListUsersResponse: APIMessage {
  package var users: [UserInfo] = []
  /// Whether there is another page.
  package var more: Bool = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .messages(1, "users", \.users), .bool(2, "more", \.more),
  ]
}

package struct UserInfo: APIMessage {
  package var name: String = ""
  package var mechanisms: [String] = []
  package var passwordSetUnixNano: UInt64 = 0
  /// 0 if no earlier password works.
  package var oldPasswordEndUnixNano: UInt64 = 0
  package var rules: UInt32 = 0

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "name", \.name), .strings(2, "mechanisms", \.mechanisms),
    .fixed64(3, "password_set_unix_nano", \.passwordSetUnixNano),
    .fixed64(4, "old_password_end_unix_nano", \.oldPasswordEndUnixNano),
    .uint32(5, "rules", \.rules),
  ]
}

package struct ListRulesRequest: APIMessage {
  /// Empty for all.
  package var subject: String = ""
  /// The last subject of the previous page.
  package var after: String = ""

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "subject", \.subject), .string(2, "after", \.after),
  ]
}

package struct ListRulesResponse: APIMessage {
  package var rules: [AccessRule] = []
  /// Whether there is another page.
  package var more: Bool = false
  package var warnings: [String] = []

  package init() {}

  package static let table: [TableField<Self>] = [
    .messages(1, "rules", \.rules), .bool(2, "more", \.more),
    .strings(3, "warnings", \.warnings),
  ]
}
