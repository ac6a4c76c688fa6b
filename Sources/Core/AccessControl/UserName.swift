/// The names of users, and their subjects in access rules.
package enum UserName {
  package static let prefix: String = "user:"
  package static let maxBytes: Int = 128
  package static let rule: String = "1 to \(maxBytes) characters of A-Z a-z 0-9 . _ - + @"

  package static func isValid(_ name: String) -> Bool {
    (1...maxBytes).contains(name.utf8.count)
      && name.utf8.allSatisfy { ObjectPattern.isPlain($0) || "+@".utf8.contains($0) }
  }

  /// The text after `prefix`; nil for other subjects.
  package static func name(in subject: String) -> String? {
    guard subject.utf8.starts(with: prefix.utf8) else { return nil }
    return String(decoding: subject.utf8.dropFirst(prefix.utf8.count), as: UTF8.self)
  }

  /// Whether a subject is that of a user or a token. No certificate gets such a subject.
  package static func isReserved(_ subject: String) -> Bool {
    subject.utf8.starts(with: prefix.utf8) || subject.utf8.starts(with: LooseName.tokenPrefix.utf8)
  }
}
