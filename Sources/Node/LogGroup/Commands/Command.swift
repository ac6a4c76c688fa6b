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
  case group(GroupRequest)
  case kafkaGroup(KafkaGroupRequest)
  case changeMembers(MembershipChange)
  /// Raise the feature level to the highest that all members support, without the usual delay.
  case finishUpgrade
  /// Remove the segments before the log's start from this server's disk. Answered when none of them is left.
  case removeBeforeStart

  /// Whether a full disk refuses the command. The others can lead to free space.
  var needsRoom: Bool {
    switch self {
    case .initProducer, .newProducerID: true
    case .changeCursor(let change): change.nextOffset != nil
    case .changeLog(let request):
      if case .create = request.action { true } else { request.setsPartitions }
    case .group(let request): if case .delete = request.action { false } else { true }
    case .kafkaGroup(let request): request.needsRoom
    default: false
    }
  }
}
