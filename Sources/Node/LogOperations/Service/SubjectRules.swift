import ClusterProtocol
import LogState

/// Answers questions about the current access rules of any subject. Any thread.
package struct SubjectRules: Sendable {
  package let permits: @Sendable (_ subject: String, _ action: String, _ object: String?) -> Bool
  /// The names, and prefixes with their stars, for which a rule denies an action.
  package let denials: @Sendable (_ subject: String, _ action: String) -> [String]
  package let subjects: @Sendable () -> [String]

  package init(
    permits: @escaping @Sendable (_ subject: String, _ action: String, _ object: String?) -> Bool,
    denials: @escaping @Sendable (_ subject: String, _ action: String) -> [String],
    subjects: @escaping @Sendable () -> [String]
  ) {
    self.permits = permits
    self.denials = denials
    self.subjects = subjects
  }
}
