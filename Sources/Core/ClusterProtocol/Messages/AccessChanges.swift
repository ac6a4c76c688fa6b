package import Protobuf

/// Changes of users and stored rules, which take effect together. In a checkpoint: all users and rules.
package struct AccessChanges: TableDrivenMessage, Equatable {
  package var changes: [AccessChange] = []
  /// Counts the entries with changes.
  package var revision: UInt64 = 0
  /// Random bytes, from which all servers derive the same salts for unknown users. The first secret stays.
  package var secret: [UInt8] = []

  package init() {}

  package static let descriptorName: String = "raft.v1.AccessChanges"
  package static let table: [TableField<Self>] = [
    .messages(1, "changes", \.changes),
    .uint64(2, "revision", \.revision),
    .bytes(3, "secret", \.secret),
  ]
}

/// A change of one subject's password or stored rules.
package struct AccessChange: TableDrivenMessage, Equatable {
  package enum Kind: UInt32, Sendable {
    /// Each verifier replaces those of its hash, and one without keys removes them. A user that loses all is deleted.
    case edit
    case create
    /// Replaces all verifiers.
    case rotate
    /// Deletes a user with its rules.
    case delete
  }

  package var subject: String = ""
  private var rawKind: UInt32 = 0
  package var granted: [StoredRule] = []
  package var revoked: [StoredRule] = []
  package var verifiers: [PasswordVerifier] = []
  /// For `rotate`: how long the replaced password goes on working.
  package var keepOldSeconds: UInt32 = 0
  /// In a checkpoint: the log time of the last change of verifiers. For `rotate`: the time of the request.
  package var passwordTime: UInt64 = 0

  package init() {}

  package init(_ kind: Kind, of subject: String) {
    (rawKind, self.subject) = (kind.rawValue, subject)
  }

  package var kind: Kind { Kind(rawValue: rawKind) ?? .edit }

  package static let descriptorName: String = "raft.v1.AccessChange"
  package static let table: [TableField<Self>] = [
    .string(1, "subject", \.subject),
    .uint32(2, "kind", \.rawKind),
    .messages(3, "granted", \.granted),
    .messages(4, "revoked", \.revoked),
    .messages(5, "verifiers", \.verifiers),
    .uint32(6, "keep_old_seconds", \.keepOldSeconds),
    .fixed64(7, "password_time", \.passwordTime),
  ]
}

/// An access rule of a subject, as it was granted. Its text is ASCII.
package struct StoredRule: TableDrivenMessage, Hashable {
  package var object: String = ""
  package var action: String = ""
  package var denies: Bool = false

  package init() {}

  package init(object: String, action: String, denies: Bool = false) {
    (self.object, self.action, self.denies) = (object, action, denies)
  }

  package static let descriptorName: String = "raft.v1.StoredRule"
  package static let table: [TableField<Self>] = [
    .string(1, "object", \.object), .string(2, "action", \.action), .bool(3, "denies", \.denies),
  ]
}

/// What a server keeps of a password (RFC 5802 section 3).
package struct PasswordVerifier: TableDrivenMessage, Equatable {
  /// 256 or 512, of SHA-2.
  package var hashBits: UInt32 = 0
  package var salt: [UInt8] = []
  package var iterations: UInt32 = 0
  package var storedKey: [UInt8] = []
  package var serverKey: [UInt8] = []
  /// When a replaced password stops working, in seconds since 1970; otherwise 0.
  package var notAfter: UInt64 = 0

  package init() {}

  package var isCurrent: Bool { notAfter == 0 }

  package static let descriptorName: String = "raft.v1.PasswordVerifier"
  package static let table: [TableField<Self>] = [
    .uint32(1, "hash_bits", \.hashBits),
    .bytes(2, "salt", \.salt),
    .uint32(3, "iterations", \.iterations),
    .bytes(4, "stored_key", \.storedKey),
    .bytes(5, "server_key", \.serverKey),
    .uint64(6, "not_after", \.notAfter),
  ]
}
