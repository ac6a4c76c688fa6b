import DistlogClient

/// A readable error for a missing permission. The server's own text must not change: clients of proglog compare it.
struct AccessDenial {
  let message: String
  let hint: String?

  /// - Parameter onQueue: whether the command is about a queue. Its outputs go to logs.
  init?(_ error: DistlogError, onQueue: Bool = false) {
    guard error.reason == .aclDenied, let subject = error.metadata["subject"],
      let action = error.metadata["action"], let object = error.metadata["object"]
    else { return nil }
    let kind: String = onQueue && action != "produce" ? "queue" : "log"
    let log: String = object == "*" ? "any \(kind)" : "\(kind) \"\(object)\""
    let deed: String =
      switch action {
      case "cluster.read": "read the cluster's status"
      case "cluster.admin": "change the cluster"
      case "metrics": "read metrics"
      case "access": "change users and access rules"
      case "produce": "write to \(log)"
      case "consume": "read \(log)"
      case "configure": "change the settings of \(log)"
      case "truncate": onQueue ? "cancel or discard jobs of \(log)" : "delete records of \(log)"
      case "cursor": "use cursors of \(log)"
      case "work": object == "*" ? "take jobs" : "take the jobs of the queue \"\(object)\""
      case "group": object == "*" ? "use consumer groups" : "use the group \"\(object)\""
      case "transaction":
        object == "*" ? "use transactions" : "use the transactional id \"\(object)\""
      case "backup": object == "*" ? "back up all logs" : "back up \(log)"
      default: "\(action) \(log)"
      }
    guard !subject.isEmpty else {
      message = "the server finds no name in this client certificate, so it may not \(deed)"
      hint =
        "use a certificate with exactly one common name, or set auth.subject on the servers to the field "
        + "that has the name: san-dns, san-uri or dn"
      return
    }
    message = "\"\(subject)\" may not \(deed)"
    hint = error.ruleAdvice
  }
}
