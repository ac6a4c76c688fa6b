/// The version of distlog.
package enum ProjectVersion {
  /// Must match the latest version in CHANGELOG.md.
  package static let current = "2.1.0"
}
