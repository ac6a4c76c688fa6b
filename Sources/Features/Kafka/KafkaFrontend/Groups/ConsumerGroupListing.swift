import ClusterProtocol
import GroupCoordinator
import GroupOperations
import KafkaWire
import LogOperations
import LogState

/// Answers ConsumerGroupDescribe. For a classic group, GROUP_ID_NOT_FOUND makes clients use DescribeGroups.
enum ConsumerGroupListing {
  typealias Response = KafkaConsumerGroupDescribeResponse

  static func describe(_ request: KafkaConsumerGroupDescribeRequest, _ call: KafkaCall<Response>) {
    let asked: [(id: String, refusal: KafkaErrorCode?)] = GroupAdministration.admit(
      request.groupIds, call)
    let failure = { (code: KafkaErrorCode) in
      Response { $0.groups = asked.map { refused($0.id, $0.refusal ?? code) } }
    }
    guard asked.contains(where: { $0.refusal == nil }) else { return call.respond(failure(.none)) }
    call.readGroups(or: failure) {
      [core = call.loop.core, rights = call.rights, permits = call.callerPermits] view in
      var bytes: Int = 0
      let groups: [Response.Group] = asked.map { id, refusal in
        if let refusal { return refused(id, refusal) }
        guard let group = KafkaGroupName.escaping(id).flatMap({ view.groups[$0] }),
          group.serverAssigns
        else {
          return refused(id, .groupIdNotFound, "no group with this id uses group.protocol=consumer")
        }
        let members: [Response.Member] = group.members.map { description(of: $0, view.logs, core) }
        let topics: [Response.Topic] = members.flatMap {
          $0.assignment.topicPartitions + $0.targetAssignment.topicPartitions
        }
        guard
          Set(topics.map(\.topicName)).allSatisfy({ ConsumerHeartbeat.mayDescribe($0, permits) })
        else {
          return refused(
            id, .topicAuthorizationFailed, "the group has a topic that this client may not describe"
          )
        }
        bytes += topics.reduce(group.members.bytes) { $0 + $1.topicName.utf8.count }
        return Response.Group {
          ($0.groupId, $0.groupState, $0.members) = (id, group.phase.name, members)
          ($0.groupEpoch, $0.assignmentEpoch) = (group.generation, group.generation)
          $0.assignorName = (KafkaAssignor(rawValue: group.protocolName) ?? .uniform).rawValue
          if request.includeAuthorizedOperations {
            $0.authorizedOperations = KafkaOperation.bits(on: .group, group.name, rights)
          }
        }
      }
      return (Response { $0.groups = groups }, bytes)
    }
  }

  private static func refused(_ id: String, _ code: KafkaErrorCode, _ message: String? = nil)
    -> Response.Group
  {
    .init { ($0.groupId, $0.errorCode, $0.errorMessage) = (id, code, message) }
  }

  private static func description(
    of member: KafkaMemberState, _ logs: LogTable, _ core: LogServiceCore
  ) -> Response.Member {
    func topics(_ partitions: [UInt64]) -> [Response.Topic] {
      logs.topics(of: partitions).map { topic in
        .init {
          ($0.topicId, $0.topicName, $0.partitions) = (
            core.id(ofTopic: topic.name, in: logs), topic.name, topic.partitions
          )
        }
      }
    }
    let state: KafkaConsumerState = member.consumer ?? .init()
    return Response.Member {
      ($0.memberId, $0.clientId, $0.clientHost) = (member.id, member.client, "/" + member.host)
      $0.instanceId = member.instance.isEmpty ? nil : member.instance
      $0.rackId = state.rack.isEmpty ? nil : state.rack
      $0.memberEpoch = state.isAway ? KafkaHeartbeat.restartEpoch : Int32(clamping: state.epoch)
      ($0.subscribedTopicNames, $0.subscribedTopicRegex) = (state.topics, state.pattern)
      $0.assignment.topicPartitions = topics(state.assigned)
      $0.targetAssignment.topicPartitions = topics(state.target)
      $0.memberType = member.isClassic ? 0 : 1
    }
  }
}
