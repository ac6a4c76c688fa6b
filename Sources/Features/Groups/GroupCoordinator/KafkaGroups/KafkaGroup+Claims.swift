package import ClusterProtocol
package import LogState

/// Finds the member that a request is from, and checks its generation or epoch.
extension KafkaGroup {
  func member(_ claim: KafkaMemberClaim, of subject: String) throws(KafkaGroupRefusal)
    -> KafkaMemberState
  {
    guard let found = claim.instance.isEmpty ? members[claim.id] : members[instance: claim.instance]
    else { throw .unknownMember }
    // librdkafka drops its id when it misses the coordinator for a session, but sends heartbeats until its next poll.
    guard !claim.id.isEmpty else { throw .unknownMember }
    guard found.id == claim.id else { throw .fencedInstance }
    guard subject.utf8.elementsEqual(found.subject.utf8) else { throw .unknownMember }
    return found
  }

  /// A member of the classic protocol.
  package func currentMember(_ claim: KafkaMemberClaim, of subject: String)
    throws(KafkaGroupRefusal) -> KafkaMemberState
  {
    let found = try member(claim, of: subject)
    guard found.isClassic else { throw .unknownMember }
    guard claim.generation == epoch(of: found) else { throw .otherGeneration }
    return found
  }

  /// The sender of a `KafkaHeartbeat` that does not join.
  package func consumer(_ claim: KafkaMemberClaim, of subject: String) throws(KafkaGroupRefusal)
    -> KafkaMemberState
  {
    let found: KafkaMemberState = try member(claim, of: subject)
    guard !found.isClassic, let state = found.consumer else { throw .unknownMember }
    let isRecent: Bool = claim.generation == state.epoch || claim.generation == state.previousEpoch
    guard claim.generation < 0 || isRecent && !state.isAway else { throw .fencedEpoch }
    return found
  }

  /// Throws unless a member still has all partitions that it had in the claim's generation or epoch.
  package func requireOwner(_ claim: KafkaMemberClaim, of subject: String) throws(KafkaGroupRefusal)
  {
    let found: KafkaMemberState = try member(claim, of: subject)
    let isOwner: Bool =
      found.consumer.map {
        !$0.isAway && $0.commitEpoch <= claim.generation && claim.generation <= $0.epoch
      }
      ?? (claim.generation == generation)
    guard isOwner else { throw found.isClassic ? .otherGeneration : .staleEpoch }
  }

  /// The member that a classic join creates, and the one that it replaces.
  func joiner(_ join: KafkaJoin, _ request: KafkaGroupRequest, isPromised: Bool)
    throws(KafkaGroupRefusal) -> (new: KafkaMemberState, old: KafkaMemberState?)
  {
    let claim = request.claim
    let old =
      claim.id.isEmpty || isPromised
      ? members[instance: claim.instance] : try self.member(claim, of: request.subject)
    var member = join.member
    if !claim.id.isEmpty { member.id = claim.id }
    (member.subject, member.instance) = (request.subject, old?.instance ?? claim.instance)
    member.assignment = old?.assignment ?? []
    guard members[member.id]?.isClassic != false else { throw .unknownMember }
    member.consumer = old?.consumer
    return (member, old)
  }

  /// Operators remove members of any subject, and static ones by their instance alone.
  func leavers(_ claims: [KafkaMemberClaim]) -> (ids: Set<String>, results: [KafkaGroupRefusal?]) {
    var leaving: Set<String> = []
    let results = claims.map { claim -> KafkaGroupRefusal? in
      let found = claim.instance.isEmpty ? claim.id : members[instance: claim.instance]?.id
      guard let found, members[found] != nil else { return .unknownMember }
      guard claim.id.isEmpty || claim.id == found else { return .fencedInstance }
      leaving.insert(found)
      return nil
    }
    return (leaving, results)
  }
}
