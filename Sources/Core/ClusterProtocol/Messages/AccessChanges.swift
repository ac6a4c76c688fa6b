package import Protobuf

/// Changes of users and stored rules, which take effect together. In a checkpoint: all users and rules.
package struct AccessChanges: ProtobufMessage, Equatable {
  package var changes: [AccessChange] = []
  /// Counts the entries with changes.
  package var revision: UInt64 = 0
  /// Random bytes, from which all servers derive the same salts for unknown users. The first secret stays.
  package var secret: [UInt8] = []

  package init() {}

  package static let descriptorName: String = "raft.v1.AccessChanges"
  package static let fields: [FieldDescription] = [
    FieldDescription(1, "changes", .message, of: "raft.v1.AccessChange", repeated: true),
    FieldDescription(2, "revision", .uint64), FieldDescription(3, "secret", .bytes),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): try reader.message(appendingTo: &changes)
      case .varint(2): revision = try reader.varint()
      case .length(3): secret = try reader.byteArray()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.messages(1, changes)
    writer.varint(2, revision)
    writer.bytes(3, secret)
  }
}

/// A change of one subject's password or stored rules.
package struct AccessChange: ProtobufMessage, Equatable {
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
  package static let fields: [FieldDescription] = [
    FieldDescription(1, "subject", .string), FieldDescription(2, "kind", .uint32),
    FieldDescription(3, "granted", .message, of: "raft.v1.StoredRule", repeated: true),
    FieldDescription(4, "revoked", .message, of: "raft.v1.StoredRule", repeated: true),
    FieldDescription(5, "verifiers", .message, of: "raft.v1.PasswordVerifier", repeated: true),
    FieldDescription(6, "keep_old_seconds", .uint32),
    FieldDescription(7, "password_time", .fixed64),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): subject = try reader.string(field: 1)
      case .varint(2): rawKind = try reader.uint32()
      case .length(3): try reader.message(appendingTo: &granted)
      case .length(4): try reader.message(appendingTo: &revoked)
      case .length(5): try reader.message(appendingTo: &verifiers)
      case .varint(6): keepOldSeconds = try reader.uint32()
      case .fixed64(7): passwordTime = try reader.fixed64()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.string(1, subject)
    writer.varint(2, rawKind)
    writer.messages(3, granted)
    writer.messages(4, revoked)
    writer.messages(5, verifiers)
    writer.varint(6, keepOldSeconds)
    writer.fixed64(7, passwordTime)
  }
}

/// An access rule of a subject, as it was granted. Its text is ASCII.
package struct StoredRule: ProtobufMessage, Hashable {
  package var object: String = ""
  package var action: String = ""
  package var denies: Bool = false

  package init() {}

  package init(object: String, action: String, denies: Bool = false) {
    (self.object, self.action, self.denies) = (object, action, denies)
  }

  package static let descriptorName: String = "raft.v1.StoredRule"
  package static let fields: [FieldDescription] = [
    FieldDescription(1, "object", .string), FieldDescription(2, "action", .string),
    FieldDescription(3, "denies", .bool),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): object = try reader.string(field: 1)
      case .length(2): action = try reader.string(field: 2)
      case .varint(3): denies = try reader.bool()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.string(1, object)
    writer.string(2, action)
    writer.bool(3, denies)
  }
}

/// What a server keeps of a password (RFC 5802 section 3).
package struct PasswordVerifier: ProtobufMessage, Equatable {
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
  package static let fields: [FieldDescription] = [
    FieldDescription(1, "hash_bits", .uint32), FieldDescription(2, "salt", .bytes),
    FieldDescription(3, "iterations", .uint32), FieldDescription(4, "stored_key", .bytes),
    FieldDescription(5, "server_key", .bytes), FieldDescription(6, "not_after", .uint64),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .varint(1): hashBits = try reader.uint32()
      case .length(2): salt = try reader.byteArray()
      case .varint(3): iterations = try reader.uint32()
      case .length(4): storedKey = try reader.byteArray()
      case .length(5): serverKey = try reader.byteArray()
      case .varint(6): notAfter = try reader.varint()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.varint(1, hashBits)
    writer.bytes(2, salt)
    writer.varint(3, iterations)
    writer.bytes(4, storedKey)
    writer.bytes(5, serverKey)
    writer.varint(6, notAfter)
  }
}
