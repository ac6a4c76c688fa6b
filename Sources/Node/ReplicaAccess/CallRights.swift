package import Replication

/// The caller of a command, and its authorization.
package struct CallRights: Sendable {
  /// The caller's name in the access rules.
  package let subject: String
  /// Checks the current access rules. Returns why the caller may not run the command, or nil if it may. Any thread.
  package let refusal: @Sendable () -> CallerRefusal?

  package init(subject: String, refusal: @escaping @Sendable () -> CallerRefusal?) {
    self.subject = subject
    self.refusal = refusal
  }
}
