/// The names of users, and their subjects in access rules.
package enum UserName {
  package static let prefix: String = "user:"
  package static let maxBytes: Int = 128
  package static let rule: String = "1 to \(maxBytes) characters of A-Z a-z 0-9 . _ - + @"

  /// Ends the subject of a certificate that is named like a user. No user's name has a space.
  private static let certificateMark: String = " (certificate)"

  package static func isValid(_ name: String) -> Bool {
    (1...maxBytes).contains(name.utf8.count)
      && name.utf8.allSatisfy { ObjectPattern.isPlain($0) || "+@".utf8.contains($0) }
  }

  /// The text after `prefix`; nil for other subjects.
  package static func name(in subject: String) -> String? {
    guard subject.utf8.starts(with: prefix.utf8) else { return nil }
    return String(decoding: subject.utf8.dropFirst(prefix.utf8.count), as: UTF8.self)
  }

  /// The subject of a certificate. It differs from the certificate's name only where that would be taken for a user's.
  /// - Parameter isStored: whether the cluster stores a user or a rule for this name.
  package static func subject(ofCertificate name: String, isStored: @autoclosure () -> Bool)
    -> String
  {
    guard name.utf8.starts(with: prefix.utf8) else { return name }
    return isMarked(name) || isStored() ? name + certificateMark : name
  }

  /// The name by which the file knows a subject.
  package static func inFile(_ subject: String) -> String {
    guard isMarked(subject) else { return subject }
    return String(decoding: subject.utf8.dropLast(certificateMark.utf8.count), as: UTF8.self)
  }

  private static func isMarked(_ subject: String) -> Bool {
    subject.utf8.reversed().starts(with: certificateMark.utf8.reversed())
      && subject.utf8.starts(with: prefix.utf8)
  }
}
