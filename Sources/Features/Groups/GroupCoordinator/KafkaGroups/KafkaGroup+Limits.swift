import LogState

/// The limits of a single group.
extension KafkaGroup {
  /// Of one member, while the server assigns. Each costs time on the Raft thread, even if it does not exist.
  static let maxNamedTopics: Int = 10_000

  static func admit(namedTopics count: Int) throws(KafkaGroupRefusal) {
    guard count <= maxNamedTopics else {
      throw .tooMany("\(maxNamedTopics) topics that a Kafka member names")
    }
  }

  var exceededLimit: String? {
    if members.count > Self.maxMembers { return "\(Self.maxMembers) members of a Kafka group" }
    if memberBytes > Self.maxBytes { return "\(Self.maxBytes) bytes of a Kafka group's members" }
    guard matches.countForAllMembers > KafkaMatchTable.limit else { return nil }
    return "\(KafkaMatchTable.limit) matching topics, counted for each member of a Kafka group"
  }
}
