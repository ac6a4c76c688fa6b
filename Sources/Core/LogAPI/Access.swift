package import Protobuf

/// Asks a server who the caller is.
package struct WhoAmIRequest: APIMessage {
  package init() {}

  package static let table: [TableField<Self>] = []
}

package struct WhoAmIResponse: APIMessage {
  /// The caller's name in the access rules.
  package var subject = ""
  /// The issuer of the caller's access token or certificate.
  package var issuer = ""
  /// When that token or certificate expires, in nanoseconds since 1970.
  package var notAfterUnixNano: UInt64 = 0
  /// The groups that the subject belongs to in the access rules, directly or through other groups.
  package var roles: [String] = []

  package init() {}

  package init(subject: String, issuer: String, notAfterUnixNano: UInt64, roles: [String]) {
    self.subject = subject
    self.issuer = issuer
    self.notAfterUnixNano = notAfterUnixNano
    self.roles = roles
  }

  package static let table: [TableField<Self>] = [
    .string(1, "subject", \.subject),
    .string(2, "issuer", \.issuer),
    .fixed64(3, "not_after_unix_nano", \.notAfterUnixNano),
    .strings(4, "roles", \.roles),
  ]
}

/// Asks whether the access rules allow a subject to perform an action.
package struct CheckAccessRequest: APIMessage {
  /// Name of the subject; empty for the caller.
  package var subject = ""
  /// Name of the log that the action would access; empty for the default log.
  package var object = ""
  /// Name of an `AccessControl` action.
  package var action = ""

  package init() {}

  package init(subject: String, object: String, action: String) {
    self.subject = subject
    self.object = object
    self.action = action
  }

  package static let table: [TableField<Self>] = [
    .string(1, "subject", \.subject),
    .string(2, "object", \.object),
    .string(3, "action", \.action),
  ]
}

package struct CheckAccessResponse: APIMessage {
  package var allowed = false
  /// The rule that decided, as `file:line: text`. Empty if no rule applies; then the action is denied.
  package var rule = ""

  package init() {}

  package init(allowed: Bool, rule: String) {
    self.allowed = allowed
    self.rule = rule
  }

  package static let table: [TableField<Self>] = [
    .bool(1, "allowed", \.allowed),
    .string(2, "rule", \.rule),
  ]
}
