package import GRPCWire

extension Status {
  /// The actions that are about no log, although the rules for the default log decide.
  private static let clusterDeeds: [String: String] = [
    "metrics": "read metrics", "cluster.read": "read the cluster's status (cluster.read)",
    "cluster.admin": "change the cluster (cluster.admin)",
    "access": "change users and rules (access)",
  ]

  /// The access rules do not allow what the caller asked for. `object` is `*` if the request names none.
  package static func aclDenied(subject: String, action: String, object: String) -> Status {
    let object: String = clusterDeeds[action] == nil ? object : "*"
    let what: String =
      clusterDeeds[action] ?? "\(action) \(action == "work" ? "on" : "to") \(object)"
    let message: String =
      subject.isEmpty
      ? "not permitted to \(what): the client certificate has no usable name in the field that the server's setting auth.subject selects"
      : "\(subject) not permitted to \(what)"
    return Status(
      reason: .aclDenied, message,
      metadata: [("subject", subject), ("action", action), ("object", object)])
  }
}
