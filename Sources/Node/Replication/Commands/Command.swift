package import ClusterProtocol
package import LogState

/// A request of a client or operator to the group, other than an append or a read.
package enum Command: Sendable {
  /// Create a producer id. A named producer that exists gets its next epoch.
  case initProducer(subject: String, name: String)
  /// Create an id for a Kafka producer.
  case newProducerID
  /// Move the log's start forward. No effect if the log already starts there or later.
  case moveStart(LogStart)
  /// Change the default log's settings. A value of 0 leaves that setting unchanged.
  case changeRetention(LogSettings)
  case changeCursor(CursorChange)
  case changeLog(LogRequest)
  /// The `Request` of one of `ReplicaSettings.coordinators`.
  case coordinated(any Sendable)
  case changeMembers(MembershipChange)
  /// Raise the feature level to the highest that all members support, without the usual delay.
  case finishUpgrade
  /// Remove the segments before the log's start from this server's disk. Answered when none of them is left.
  case removeBeforeStart
}
