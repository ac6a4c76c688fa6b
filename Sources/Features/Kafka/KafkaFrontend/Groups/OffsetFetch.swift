import ClusterProtocol
import GroupCoordinator
import GroupOperations
import KafkaWire
import LogAPI
import LogOperations
import LogState

/// Answers OffsetFetch, for one group or several.
enum OffsetFetch {
  private typealias Answer = KafkaOffsetFetchResponse.Group
  private typealias Partition = KafkaOffsetFetchResponse.Partition

  private struct Question: Sendable {
    let id: String
    /// Nil for all topics.
    let topics: [KafkaTopic<Int32>]?
    let claim: KafkaMemberClaim
    let refusal: KafkaErrorCode?

    /// Before version 2, only partitions have an error.
    func failure(_ code: KafkaErrorCode) -> Answer {
      let failed: [KafkaTopic<Partition>] = (topics ?? []).map { topic in
        topic.map { Partition($0, refusal ?? code) }
      }
      return Answer { ($0.groupId, $0.topics, $0.errorCode) = (id, failed, refusal ?? code) }
    }
  }

  static func answer(
    _ request: KafkaOffsetFetchRequest, _ call: KafkaCall<KafkaOffsetFetchResponse>
  ) {
    let groups: [KafkaOffsetFetchRequest.Group] =
      call.version >= 8
      ? request.groups : [.init { ($0.groupId, $0.topics) = (request.groupId, request.topics) }]
    // All offsets of a group only once, so that a response is no larger than all offsets and the request.
    var seen: Set<String> = []
    call.map(groups) { group -> Question? in
      guard
        group.topics != nil
          || KafkaGroupName.escaping(group: group.groupId).map({ seen.insert($0).inserted }) ?? true
      else {
        return nil
      }
      return Question(
        id: group.groupId, topics: group.topics,
        claim: MemberText.claim(group.memberId ?? "", generation: group.memberEpoch),
        refusal: call.refusal(ofGroup: group.groupId))
    } then: { all in
      let questions: [Question] = all.compactMap { $0 }
      let failure = { (code: KafkaErrorCode) in response(questions.map { $0.failure(code) }) }
      let admitted: [Question] = questions.filter { $0.refusal == nil }
      guard !admitted.isEmpty else {
        return call.respond(failure(.none), elements: questions.count)
      }
      // Reports the first denial. `read` checks each topic.
      call.map(admitted.flatMap { $0.topics ?? [] }) {
        call.authorize(LogMethod.getCursor, on: $0.name)
      } then: { _ in
        call.readGroups(or: failure) { [core = call.loop.core, permits = call.callerPermits] in
          read(questions, in: $0, core, requiresStable: request.requireStable, permits)
        }
      }
    }
  }

  private static func response(_ groups: [Answer]) -> KafkaOffsetFetchResponse {
    KafkaOffsetFetchResponse {
      ($0.groups, $0.topics) = (groups, groups.first?.topics ?? [])
      $0.errorCode = groups.first?.errorCode ?? KafkaErrorCode.none
    }
  }

  private static func read(
    _ questions: [Question], in view: KafkaGroupView, _ core: LogServiceCore, requiresStable: Bool,
    _ permits: KafkaOperation.Permits
  ) -> (KafkaOffsetFetchResponse, Int) {
    func mayRead(_ topic: String) -> Bool {
      LogMethod.getCursor.actions.contains { permits($0, topic) }
    }
    var (answers, bytes): ([Answer], Int) = ([], 0)
    // By group: the logs in which an open transaction has an offset.
    var unstable: [String: Set<String>] = [:]
    for question in questions {
      guard question.refusal == nil, let name = KafkaGroupName.escaping(group: question.id) else {
        answers.append(question.failure(.invalidGroupId))
        continue
      }
      if let refusal = refusal(of: question.claim, in: view.groups[name]) {
        answers.append(question.failure(KafkaErrorCode(ofGroup: refusal)))
        continue
      }
      if requiresStable, unstable[name] == nil {
        unstable[name] = Set(view.pendingLogs(of: name).compactMap { core.log(id: $0)?.name })
      }
      let pending: Set<String> = unstable[name] ?? []
      let topics: [KafkaTopic<Partition>] =
        question.topics?.map { topic in
          guard mayRead(topic.name) else {
            return topic.map { Partition($0, .topicAuthorizationFailed) }
          }
          return topic.map { index -> Partition in
            if !pending.isEmpty, let log = LogName.partition(index, of: topic.name),
              pending.contains(log)
            {
              return Partition(index, KafkaErrorCode.unstableOffsetCommit)
            }
            return Partition(index, view.offset(of: name, topic: topic.name, partition: index))
          }
        } ?? allOffsets(of: name, in: view, pending: pending)
      bytes += topics.lazy.flatMap(\.partitions).reduce(0) {
        $0 + 20 + ($1.metadata?.utf8.count ?? 0)
      }
      // Only a request that repeats partitions gets there.
      guard bytes <= CursorTable.maxOffsetBytes else {
        return (response(questions.map { $0.failure(.invalidRequest) }), 0)
      }
      let shown: [KafkaTopic<Partition>] =
        question.topics == nil ? topics.filter { mayRead($0.name) } : topics
      bytes += shown.reduce(0) { $0 + (question.topics == nil ? $1.name.utf8.count : 0) }
      answers.append(Answer { ($0.groupId, $0.topics) = (question.id, shown) })
    }
    return (response(answers), bytes)
  }

  /// Keeps a member that states an epoch (KIP-848) from starting on partitions that it has lost.
  private static func refusal(of claim: KafkaMemberClaim, in group: KafkaGroup?)
    -> KafkaGroupRefusal?
  {
    guard claim.generation > 0, let group, group.serverAssigns else { return nil }
    do throws(KafkaGroupRefusal) {
      try group.requireOwner(claim, of: group.members[claim.id]?.subject ?? "")
      return nil
    } catch {
      return error
    }
  }

  private static func allOffsets(of group: String, in view: KafkaGroupView, pending: Set<String>)
    -> [KafkaTopic<Partition>]
  {
    var byTopic: [String: [Partition]] = [:]
    for (log, cursor) in view.offsets(of: group) {
      let (topic, partition) = LogName.split(log.name)
      byTopic[topic, default: []].append(
        pending.contains(log.name)
          ? Partition(partition, KafkaErrorCode.unstableOffsetCommit)
          : Partition(partition, (log, cursor)))
    }
    return byTopic.sorted { $0.key < $1.key }.map { name, partitions in
      .init(name: name, partitions: partitions.sorted { $0.partitionIndex < $1.partitionIndex })
    }
  }
}

extension KafkaOffsetFetchResponse.Partition {
  fileprivate init(_ index: Int32, _ code: KafkaErrorCode) {
    self.init()
    (partitionIndex, metadata, errorCode) = (index, "", code)
  }

  /// A stored offset holds in the current epoch, whenever it was committed.
  fileprivate init(_ index: Int32, _ found: (log: LogHandle, cursor: CursorState)?) {
    self.init(index, KafkaErrorCode.none)
    guard let (log, cursor) = found else { return }
    (committedOffset, metadata) = (Int64(clamping: cursor.nextOffset), cursor.metadata)
    committedLeaderEpoch = log.leaderEpochs.current
  }
}
