import ClusterProtocol
import LogState
import Mutants

/// What groups protect by their membership, whether or not they read or commit.
struct MemberHolds: Sendable {
  let groups: GroupTable
  private let kafkaGroups: KafkaGroupTable
  let cursors: CursorTable

  init(_ state: ReplicatedState) {
    (groups, cursors) = (state.groups, state.cursors)
    kafkaGroups = Mutant.onlyOffsetsHold.isOn ? KafkaGroupTable() : state.kafkaGroups
  }

  var hasSubscriptions: Bool { kafkaGroups.hasSubscriptions }

  /// Whether a Kafka group has subscribed to the log's topic, and has no offset in this partition. Its members may then
  /// begin at the oldest record.
  /// - Parameter log: nil for the default log.
  func holdsAll(of log: NamedLog?) -> Bool {
    guard kafkaGroups.hasSubscriptions else { return false }
    let name: String = log?.name ?? GroupSource.defaultLog
    return kafkaGroups.hasSubscriber(of: LogTable.topic(ofPartition: name) ?? name) {
      cursors[KafkaGroupName.cursorPrefix + $0, of: log?.id ?? 0] == nil
    }
  }

  /// The ids of those of `logs` that a live member or a dead letter keeps from expiring when idle.
  ///
  /// A prefix keeps a log only until the group has passed its records. Otherwise no log under that prefix would ever expire.
  /// - Parameter retainsForCursors: as in `MaintenanceSettings`.
  /// - Parameter earlier: holds that kept none of `logs`. Groups that hold no more than they did then are passed over.
  func used(of logs: [NamedLog], retainsForCursors: Bool = false, since earlier: MemberHolds? = nil)
    -> Set<UInt64>
  {
    guard !logs.isEmpty else { return [] }
    var names: Set<String> = []
    // The lowest position of each.
    var prefixes: [String: UInt64] = [:]
    for group in groups.all where !group.members.isEmpty {
      names.insert(group.settings.deadLetterLog)
      if let old = earlier?.groups[group.name], !old.members.isEmpty,
        group.hasOnlyAdvanced(since: old)
      {
        continue
      }
      names.formUnion(group.source.names)
      let position: UInt64 = group.lowestPosition
      for prefix in group.source.prefixes {
        prefixes[prefix] = min(position, prefixes[prefix] ?? .max)
      }
    }
    let lengths: Set<Int> = Set(prefixes.keys.map(\.count))
    func isUnfinished(_ log: NamedLog) -> Bool {
      log.records > 0
        && lengths.contains { prefixes[String(log.name.prefix($0))] ?? .max < log.endPosition }
    }
    return Set(
      logs.filter { names.contains($0.name) || isUnfinished($0) || hasKafkaMember($0.name) }.map(
        \.id)
    ).union(withLetters(of: logs, retainsForCursors: retainsForCursors))
  }

  /// Redriven letters keep their log. Waiting ones do so if it retains for cursors.
  private func withLetters(of logs: [NamedLog], retainsForCursors: Bool) -> [UInt64] {
    // The offset after the last letter in each log.
    var queued: [UInt64: UInt64] = [:]
    var waiting: [UInt64: UInt64] = [:]
    for group in groups.all {
      for run in group.letters.queue {
        queued[run.log] = max(run.offsets.upperBound, queued[run.log] ?? 0)
      }
      for run in group.letters.waiting {
        waiting[run.log] = max(run.offsets.upperBound, waiting[run.log] ?? 0)
      }
    }
    return logs.compactMap { log -> UInt64? in
      let retains: Bool = log.settings.retainsForCursors(orElse: retainsForCursors)
      let end: UInt64 = max(queued[log.id] ?? 0, retains ? waiting[log.id] ?? 0 : 0)
      return end > log.offsets.lowerBound ? log.id : nil
    }
  }

  private func hasKafkaMember(_ topic: String) -> Bool {
    kafkaGroups.hasSubscriber(of: topic) { name in
      guard let group = kafkaGroups[name] else { return false }
      return !group.members.isEmpty && group.subscriptions[topic]?.isFormer == false
    }
  }
}

extension RetentionRun {
  /// The run with the holds of Kafka's subscriptions.
  /// - Parameter logs: those whose limits will be applied.
  func addingMemberHolds(on logs: [NamedLog]) -> RetentionRun {
    var run: RetentionRun = self
    for log in logs where basis.members.holdsAll(of: log) {
      run.firstNeeded[log.id] = min(log.offsets.lowerBound, firstNeeded[log.id] ?? .max)
    }
    if basis.members.holdsAll(of: nil) {
      run.firstNeeded[0] = min(start.offset, firstNeeded[0] ?? .max)
    }
    return run
  }
}
