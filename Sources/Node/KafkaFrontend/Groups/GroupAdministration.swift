import ClusterProtocol
import GroupAccess
import KafkaWire
import LogOperations
import LogState

/// DescribeGroups, ListGroups and DeleteGroups. They do not see the groups of distlog's own clients.
enum GroupAdministration {
  /// The bits of Kafka's operations READ, DELETE and DESCRIBE.
  private static let operations: Int32 = 1 << 3 | 1 << 6 | 1 << 8

  static func describe(
    _ request: KafkaDescribeGroupsRequest, _ call: KafkaCall<KafkaDescribeGroupsResponse>
  ) {
    let asked = admit(request.groups, call)
    let failure = { (code: KafkaErrorCode) in
      KafkaDescribeGroupsResponse(
        groups: asked.map { .init(errorCode: $0.refusal ?? code, groupId: $0.id) })
    }
    guard asked.contains(where: { $0.refusal == nil }) else { return call.respond(failure(.none)) }
    call.readGroups(or: failure) { view in
      var bytes = 0
      let groups = asked.map { id, refusal -> KafkaDescribeGroupsResponse.Group in
        if let refusal { return .init(errorCode: refusal, groupId: id) }
        let group = KafkaGroupName.escaping(id).flatMap { view.groups[$0] }
        bytes += group?.members.bytes ?? 0
        var found = group.map { description(of: $0, id) } ?? .init(groupId: id, groupState: "Dead")
        if request.includeAuthorizedOperations { found.authorizedOperations = operations }
        return found
      }
      return (KafkaDescribeGroupsResponse(groups: groups), bytes)
    }
  }

  /// Clients ask all servers, and join the lists.
  static func list(_ request: KafkaListGroupsRequest, _ call: KafkaCall<KafkaListGroupsResponse>) {
    let (isLeader, permits) = (call.loop.core.runner.isLeader, call.callerPermits)
    // A follower reads too: without a leader, the lists of all servers would be empty.
    call.readGroups(or: { _ in .init(errorCode: .coordinatorLoadInProgress) }) { view in
      let groups = isLeader ? view.groups.all.filter { permits("group", $0.name) } : []
      let response = KafkaListGroupsResponse(
        groups: groups.map {
          .init(groupId: KafkaGroupName.id(of: $0.name), protocolType: $0.protocolType)
        })
      return (response, groups.reduce(0) { $0 + $1.name.utf8.count + $1.protocolType.utf8.count })
    }
  }

  static func delete(
    _ request: KafkaDeleteGroupsRequest, _ call: KafkaCall<KafkaDeleteGroupsResponse>
  ) {
    let asked = admit(request.groupsNames, call)
    let failure = { (code: KafkaErrorCode) in
      KafkaDeleteGroupsResponse(
        results: asked.map { .init(groupId: $0.id, errorCode: $0.refusal ?? code) })
    }
    guard asked.contains(where: { $0.refusal == nil }) else { return call.respond(failure(.none)) }
    call.readGroups(or: failure) {
      [groups = call.loop.core.kafkaGroups, caller = call.requester] view in
      var response = KafkaDeleteGroupsResponse()
      for (id, refusal) in asked {
        var code = refusal ?? .invalidGroupId
        if refusal == nil, let name = KafkaGroupName.escaping(id) {
          do throws(OperationError) {
            code = KafkaErrorCode(ofGroup: try await groups.delete(name, seenIn: view, by: caller))
          } catch {
            code = KafkaErrorCode(ofGroup: error, unknown: .requestTimedOut)
          }
        }
        response.results.append(.init(groupId: id, errorCode: code))
      }
      return (response, 0)
    }
  }

  /// Each group once, so that a response is no larger than all groups.
  private static func admit<Response>(
    _ ids: [String], _ call: KafkaCall<Response>
  ) -> [(id: String, refusal: KafkaErrorCode?)] {
    guard ids.count <= KafkaGroupTable.limit else { return ids.map { ($0, .invalidRequest) } }
    var seen: Set<[UInt8]> = []
    return ids.filter { seen.insert(Array($0.utf8)).inserted }.map {
      ($0, call.refusal(ofGroup: $0))
    }
  }

  private static func description(of group: KafkaGroup, _ id: String)
    -> KafkaDescribeGroupsResponse.Group
  {
    let isStable = group.phase == .stable
    return .init(
      groupId: id, groupState: group.phase.name, protocolType: group.protocolType,
      protocolData: isStable ? group.protocolName : "",
      members: group.members.map { member in
        .init(
          memberId: member.id, groupInstanceId: member.instance.isEmpty ? nil : member.instance,
          clientId: member.client, clientHost: member.host,
          memberMetadata: isStable ? member.metadata(for: group.protocolName) ?? [] : [],
          memberAssignment: isStable ? member.assignment : [])
      })
  }
}
