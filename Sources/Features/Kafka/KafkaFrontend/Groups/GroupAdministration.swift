import ClusterProtocol
import GroupCoordinator
import GroupOperations
import ReplicaAccess
import KafkaWire
import LogOperations
import LogState

/// DescribeGroups, ListGroups and DeleteGroups. They do not see the groups of distlog's own clients.
enum GroupAdministration {
  private typealias Description = KafkaDescribeGroupsResponse.Group

  static func describe(
    _ request: KafkaDescribeGroupsRequest, _ call: KafkaCall<KafkaDescribeGroupsResponse>
  ) {
    let asked = admit(request.groups, call)
    let failure = { (code: KafkaErrorCode) in
      KafkaDescribeGroupsResponse {
        $0.groups = asked.map { id, refusal in
          .init { ($0.groupId, $0.errorCode) = (id, refusal ?? code) }
        }
      }
    }
    guard asked.contains(where: { $0.refusal == nil }) else { return call.respond(failure(.none)) }
    call.readGroups(or: failure) {
      [rights = call.rights, permits = call.callerPermits, version = call.version] view in
      var bytes = 0
      let groups = asked.map { id, refusal -> Description in
        if let refusal { return .init { ($0.groupId, $0.errorCode) = (id, refusal) } }
        let group = KafkaGroupName.escaping(group: id).flatMap { view.groups[$0] }
        bytes += group?.memberBytes ?? 0
        var found =
          group.map { description(of: $0, id, view.logs, permits) }
          ?? .init { ($0.groupId, $0.groupState) = (id, "Dead") }
        if group == nil, version >= 6 {
          (found.errorCode, found.errorMessage) = (.groupIdNotFound, "no Kafka group has this id")
        } else if request.includeAuthorizedOperations, let name = KafkaGroupName.escaping(group: id)
        {
          found.authorizedOperations = KafkaOperation.bits(on: .group, name, rights)
        }
        return found
      }
      return (KafkaDescribeGroupsResponse { $0.groups = groups }, bytes)
    }
  }

  /// Clients ask all servers, and join the lists.
  static func list(_ request: KafkaListGroupsRequest, _ call: KafkaCall<KafkaListGroupsResponse>) {
    let (isLeader, permits) = (call.loop.core.runner.isLeader, call.callerPermits)
    // A follower reads too: without a leader, the lists of all servers would be empty.
    call.readGroups(or: { _ in .init { $0.errorCode = .coordinatorLoadInProgress } }) { view in
      func words(_ filter: [String]) -> Set<String> {
        Set(filter.map { $0.utf8.count < 32 ? $0.lowercased() : "" })
      }
      let (states, types): (Set<String>, Set<String>) = (
        words(request.statesFilter), words(request.typesFilter)
      )
      let all: [KafkaGroup] =
        isLeader ? view.groups.all.filter { types.isEmpty || types.contains(typeName(of: $0)) } : []
      let groups: [KafkaGroup] = all.filter {
        (states.isEmpty || states.contains($0.phase.name.lowercased())) && permits("group", $0.name)
      }
      var response: KafkaListGroupsResponse = KafkaListGroupsResponse()
      response.groups = groups.map { group in
        .init {
          ($0.groupId, $0.protocolType) = (KafkaGroupName.id(of: group.name), group.protocolType)
          ($0.groupState, $0.groupType) = (group.phase.name, typeName(of: group))
        }
      }
      return (response, groups.reduce(0) { $0 + $1.name.utf8.count + $1.protocolType.utf8.count })
    }
  }

  static func delete(
    _ request: KafkaDeleteGroupsRequest, _ call: KafkaCall<KafkaDeleteGroupsResponse>
  ) {
    let asked = admit(request.groupsNames, call)
    let failure = { (code: KafkaErrorCode) in
      KafkaDeleteGroupsResponse {
        $0.results = asked.map { id, refusal in
          .init { ($0.groupId, $0.errorCode) = (id, refusal ?? code) }
        }
      }
    }
    guard asked.contains(where: { $0.refusal == nil }) else { return call.respond(failure(.none)) }
    call.readGroups(or: failure) {
      [groups = call.loop.core.kafkaGroups, caller = call.requester, noteDenial = call.noteDenial]
      view in
      var response = KafkaDeleteGroupsResponse()
      for (id, refusal) in asked {
        var code = refusal ?? .invalidGroupId
        if refusal == nil, let name = KafkaGroupName.escaping(group: id) {
          do throws(OperationError) {
            code = KafkaErrorCode(ofGroup: try await groups.delete(name, seenIn: view, by: caller))
          } catch {
            noteDenial(error)
            code = KafkaErrorCode(ofGroup: error, unknown: .requestTimedOut)
          }
        }
        response.results.append(.init { ($0.groupId, $0.errorCode) = (id, code) })
      }
      return (response, 0)
    }
  }

  /// Each group once, so that a response is no larger than all groups.
  static func admit<Response>(
    _ ids: [String], _ call: KafkaCall<Response>
  ) -> [(id: String, refusal: KafkaErrorCode?)] {
    guard ids.count <= KafkaGroupTable.limit else { return ids.map { ($0, .invalidRequest) } }
    var seen: Set<[UInt8]> = []
    return ids.filter { seen.insert(Array($0.utf8)).inserted }.map {
      ($0, call.refusal(ofGroup: $0))
    }
  }

  private static func typeName(of group: KafkaGroup) -> String {
    group.serverAssigns ? "consumer" : "classic"
  }

  /// Kafka calls a group dead if the server assigns. Here, tools without ConsumerGroupDescribe see it as a classic one.
  private static func description(
    of group: KafkaGroup, _ id: String, _ logs: LogTable, _ permits: (String, String?) -> Bool
  ) -> Description {
    let isStable = group.phase == .stable
    let phase: KafkaGroup.Phase =
      [.assigning, .reconciling].contains(group.phase) ? .syncing : group.phase
    var found: Description = Description {
      ($0.groupId, $0.groupState, $0.protocolType) = (id, phase.name, group.protocolType)
      $0.protocolData = isStable ? group.protocolName : ""
    }
    found.members = group.members.map { member in
      .init {
        ($0.memberId, $0.clientId, $0.clientHost) = (member.id, member.client, "/" + member.host)
        $0.groupInstanceId = member.instance.isEmpty ? nil : member.instance
        $0.memberMetadata = isStable ? member.metadata(for: group.protocolName) ?? [] : []
        $0.memberAssignment = isStable ? member.assignment : []
        guard group.serverAssigns, let state = member.consumer else { return }
        // All matches for each member could be far larger than the group.
        let assigned: [KafkaTopic<Int32>] = logs.topics(of: state.assigned)
        let shown: Set<String> = Set(state.topics + assigned.map(\.name)).filter {
          ConsumerHeartbeat.mayDescribe($0, permits)
        }
        $0.memberMetadata = ConsumerSubscription(topics: shown.sorted()).bytes
        $0.memberAssignment =
          ConsumerAssignment(topics: assigned.filter { shown.contains($0.name) }).bytes
      }
    }
    return found
  }
}
