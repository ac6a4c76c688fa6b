package import ClusterProtocol

/// The times of a group's members with `group.protocol=consumer`. Zero stands for the server's default.
package struct KafkaGroupSettings: Equatable, Sendable {
  /// In an edit, this value leaves a setting as it is.
  package static let unchanged: UInt32 = .max

  package var sessionMs: UInt32
  package var heartbeatMs: UInt32

  package init(sessionMs: UInt32 = 0, heartbeatMs: UInt32 = 0) {
    (self.sessionMs, self.heartbeatMs) = (sessionMs, heartbeatMs)
  }

  package init(in change: KafkaGroupChange) {
    self.init(sessionMs: change.sessionMs, heartbeatMs: change.heartbeatMs)
  }

  package var areDefaults: Bool { self == Self() }

  package func applying(_ edit: Self) -> Self {
    Self(
      sessionMs: edit.sessionMs == Self.unchanged ? sessionMs : edit.sessionMs,
      heartbeatMs: edit.heartbeatMs == Self.unchanged ? heartbeatMs : edit.heartbeatMs)
  }

  /// Fills in the defaults. An interval also gives way if the server's session has become too short for it.
  package func inForce(defaultSessionMs: UInt32) -> Self {
    let session: UInt32 = sessionMs == 0 ? defaultSessionMs : sessionMs
    let fits: Bool = heartbeatMs > 0 && heartbeatMs < session
    return Self(sessionMs: session, heartbeatMs: fits ? heartbeatMs : min(session / 3, 5_000))
  }
}
