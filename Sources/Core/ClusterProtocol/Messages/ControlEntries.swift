package import Protobuf
package import Raft

/// A cluster member, as stored in a membership entry of the log.
package struct Member: TableDrivenMessage, Equatable {
  package var idHigh: UInt64 = 0
  package var idLow: UInt64 = 0
  package var name = ""
  package var address = ""
  package var isLearner = false
  /// Whether this learner becomes a voter as soon as it has caught up.
  package var wantsVote = false
  /// Whether this learner has joined by itself. It becomes a voter when that makes the number of voters odd.
  package var mayVote = false
  /// The number by which Kafka's clients know this member. 0 until it is assigned; it never changes afterwards.
  package var brokerNumber: UInt32 = 0
  /// The advertised `host:port` of its Kafka port; empty if it has none.
  package var kafkaAddress = ""

  /// Its settings as it has last reported them; nil for the standard ones. Needs feature level 11.
  package var retention: RetentionDefaults?

  package init() {}

  package init(_ id: NodeID, name: String, address: String, isLearner: Bool) {
    idHigh = id.high
    idLow = id.low
    self.name = name
    self.address = address
    self.isLearner = isLearner
  }

  package var id: NodeID { NodeID(high: idHigh, low: idLow) }
  /// Whether the member has this name. Compares bytes, because a client could craft a name for which `==` is very slow.
  package func hasName(_ name: String) -> Bool { self.name.isExactly(name) }

  /// This member as a voter.
  package var asVoter: Member {
    var voter = self
    voter.isLearner = false
    voter.wantsVote = false
    voter.mayVote = false
    return voter
  }

  package static let descriptorName = "raft.v1.Member"
  package static let table: [TableField<Self>] = [
    .fixed64(1, "id_high", \.idHigh),
    .fixed64(2, "id_low", \.idLow),
    .string(3, "name", \.name),
    .string(4, "address", \.address),
    .bool(5, "is_learner", \.isLearner),
    .bool(6, "wants_vote", \.wantsVote),
    .bool(7, "may_vote", \.mayVote),
    .uint32(8, "broker_number", \.brokerNumber),
    .string(9, "kafka_address", \.kafkaAddress),
    .message(10, "retention", \.retention),
  ]
}

/// Content of a log entry that changes the membership.
package struct MembersEntry: TableDrivenMessage {
  package var members: [Member] = []

  package init() {}

  package init(_ members: [Member]) { self.members = members }

  package var membership: Membership {
    Membership(
      voters: members.filter { !$0.isLearner }.map(\.id),
      learners: members.filter(\.isLearner).map(\.id))
  }

  package static let descriptorName = "raft.v1.Members"
  package static let table: [TableField<Self>] = [.messages(1, "members", \.members)]
}

/// Content of a log entry that registers a producer, or gives a known one its next epoch.
package struct ProducerEntry: TableDrivenMessage {
  package var id: UInt64 = 0
  package var epoch: UInt32 = 0
  package var subject = ""
  package var name = ""

  package init() {}

  package init(id: UInt64, epoch: UInt32, subject: String, name: String) {
    self.id = id
    self.epoch = epoch
    self.subject = subject
    self.name = name
  }

  package static let descriptorName = "raft.v1.Producer"
  package static let table: [TableField<Self>] = [
    .uint64(1, "id", \.id),
    .uint32(2, "epoch", \.epoch),
    .string(3, "subject", \.subject),
    .string(4, "name", \.name),
  ]
}
