/// For which objects one version of the access rules allows a caller a method. May be used on any thread.
package struct ObjectRights: Sendable {
  /// Differs for each version of the rules.
  package let version: UInt64
  package let permits: @Sendable (_ object: String) -> Bool
  /// A hash that differs if the rules allow other objects among those with these names and prefixes. The same on all servers.
  package let fingerprint: @Sendable (_ names: Set<String>, _ prefixes: [String]) -> UInt64

  /// Without access control.
  package static let all = ObjectRights(
    version: 0, permits: { _ in true }, fingerprint: { _, _ in 0 })

  package init(
    version: UInt64, permits: @escaping @Sendable (String) -> Bool,
    fingerprint: @escaping @Sendable (Set<String>, [String]) -> UInt64
  ) {
    self.version = version
    self.permits = permits
    self.fingerprint = fingerprint
  }
}
