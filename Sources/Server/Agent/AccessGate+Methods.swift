import AccessGate
import LogAPI
import LogOperations

extension AccessGate {
  /// The access rules for the operations.
  /// - Parameter path: of a call that another server has forwarded; nil for this server's own clients.
  func subjectRules(forwarded path: String? = nil) -> SubjectRules {
    let isUpdate: Bool = path == LogMethod.updateLog.path
    return SubjectRules(
      permits: { [self] subject, action, object in
        guard isUpdate, let object else { return permits(subject, action: action, on: object) }
        return mayUpdate(subject, log: object)
      }, denials: denials, subjects: subjects)
  }
}
