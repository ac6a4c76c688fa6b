/// What has become of a request with `AccessChanges`. Only `changed` has had an effect.
package enum AccessOutcome: Equatable, Sendable {
  /// With the table's revision afterwards, and the numbers of rules that were added and removed.
  case changed(revision: UInt64, granted: Int, revoked: Int)
  case userExists(subject: String)
  case userNotFound(subject: String)
  case tooMany(String, limit: Int)
}
