package import GRPCWire

extension Status {
  /// The access rules do not allow what the caller asked for.
  package static func aclDenied(subject: String, action: String, object: String) -> Status {
    let what = action == "metrics" ? "read metrics" : "\(action) to \(object)"
    let message: String =
      subject.isEmpty
      ? "not permitted to \(what): the client certificate has no usable name in the field that the server's setting auth.subject selects"
      : "\(subject) not permitted to \(what)"
    return Status(
      .permissionDenied, message,
      reason: "ACL_DENIED",
      metadata: [("subject", subject), ("action", action), ("object", object)])
  }
}
