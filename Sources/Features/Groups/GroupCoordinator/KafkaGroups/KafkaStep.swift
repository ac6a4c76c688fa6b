import LogState

/// What a request or a timer does to a copy of a group: `KafkaRebalance` if a member assigns, else `KafkaReconciliation`.
protocol KafkaStep {
  typealias Answer = (id: UInt64, outcome: KafkaGroupOutcome)

  var group: KafkaGroup { get }
  var round: KafkaRound { get }
  /// They hold once `group` is committed.
  var answers: [Answer] { get }
  /// The topics of all members together, if the step has collected them.
  var namedTopics: SortedMap<String, Void>? { get }
  /// How many partitions and topics it has visited.
  var work: Int { get }

  /// - Parameter isPromised: whether the claim's id was given out, and has not been used yet.
  mutating func join(_ join: KafkaJoin, _ request: KafkaGroupRequest, id: UInt64, isPromised: Bool)
    throws(KafkaGroupRefusal)
  mutating func sync(_ assignments: [String: [UInt8]], _ request: KafkaGroupRequest, id: UInt64)
    throws(KafkaGroupRefusal)
  mutating func leave(_ claims: [KafkaMemberClaim], id: UInt64)
  mutating func checkTimers()
  /// Ends the step.
  mutating func finish()
}
