/// Names of cursors, groups, members and labels. They have the characters of a `LogName`.
package enum ShortName {
  package static let maxBytes: Int = 128
  /// What `isValid` accepts.
  package static let rule: String = "1 to 128 characters of A-Z a-z 0-9 . _ -, and is not . or .."

  package static func isValid(_ name: String) -> Bool {
    name.utf8.count <= maxBytes && LogName.isValid(name)
  }
}
