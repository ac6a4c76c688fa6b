import Terms
import ClusterProtocol
import GroupCoordinator
import LogAPI
import LogOperations
import Replication
import LogState

extension GroupDefinition {
  /// Bounds the replicated state. Enough for 100 names of 128 characters.
  private static let maxSourceBytes: Int = 16 << 10
  static let sessionsMs: ClosedRange<UInt32> = 100...3_600_000

  /// Validates a client's description of a group.
  /// - Parameter existing: gives the source, if the client leaves it out.
  init(_ config: GroupConfig, existing: ConsumerGroup?) throws(OperationError) {
    _ = try LogSelection(config.logs)
    guard (config.logs + config.tags).reduce(0, { $0 + $1.utf8.count }) <= Self.maxSourceBytes
    else {
      throw .invalid(
        "config.logs", "the names, prefixes and tags may have \(Self.maxSourceBytes) bytes in all")
    }
    let implied = Set(config.logs.map(GroupConfig.partitions))
    let given = config.logs.filter { !implied.contains($0) }
    self.init(logs: given.isEmpty ? existing?.source.patterns ?? [] : given)
    guard !logs.isEmpty else {
      throw .invalid("config.logs", "the group does not exist yet: name the logs that it reads")
    }
    let ranges: [(field: String, value: UInt32, valid: ClosedRange<UInt32>)] = [
      ("slots", config.slots, 1...ConsumerGroup.maxSlots),
      ("session_ms", config.sessionMs, Self.sessionsMs),
      ("processing_limit_ms", config.processingLimitMs, 100...UInt32.max),
    ]
    for (field, value, valid) in ranges where value != 0 && !valid.contains(value) {
      throw .invalid(
        "config.\(field)", "must be \(valid.lowerBound) to \(valid.upperBound), not \(value)")
    }
    (slots, isByLog) = (config.slots, config.byLog)
    tags = try TermSet(keys: [], tags: config.tags.map { Array($0.utf8) })[.tag]
      .sorted { $0.lexicographicallyPrecedes($1) }.map { String(decoding: $0, as: UTF8.self) }
    (settings.sessionMs, settings.processingLimitMs) = (config.sessionMs, config.processingLimitMs)
    (settings.maxAttempts, settings.retryMs) = (config.maxAttempts, config.retryMs)
    let (letters, field) = (LogName.canonical(config.deadLetterLog), "config.dead_letter_log")
    guard !letters.isEmpty else { return }
    guard LogName.isValid(letters) else { throw .invalid(field, "a log name has \(LogName.rule)") }
    guard !GroupSource(origin).contains(letters) else {
      throw .invalid(
        field, "\"\(letters)\" is part of the source, so the group would read its own dead letters")
    }
    settings.deadLetterLog = letters
  }
}

extension GroupConfig {
  fileprivate static func partitions(of topic: String) -> String {
    LogTable.partitionPrefix(of: topic) + "*"
  }

  fileprivate var newField: String? { tags.isEmpty ? nil : "a group with a tag filter" }

  init(of group: ConsumerGroup) {
    self.init()
    let (origin, settings) = (group.source.origin, group.settings)
    (logs, slots, byLog) = (origin.logs, origin.slots, origin.byLog)
    tags = origin.tags
    // With a single name, clients take positions for offsets.
    if origin.isPartitioned { logs += origin.logs.map(Self.partitions) }
    (sessionMs, processingLimitMs) = (settings.sessionMs, settings.processingLimitMs)
    (deadLetterLog, maxAttempts, retryMs) = (
      settings.deadLetterLog, settings.maxAttempts, settings.retryMs
    )
  }
}

extension CreateGroupRequest: DetailedRequest {
  package var newField: String? { config?.newField }
}

extension JoinGroupRequest: DetailedRequest {
  package var newField: String? { config?.newField }
}

extension GroupAssignment {
  init(of member: UInt64, in group: ConsumerGroup, featureLevel: UInt32) {
    self.init()
    (groupID, memberID, generation) = (group.id, member, group.generation)
    slots = group.slots.compactMap { $0.owner == member ? GroupSlot($0) : nil }
    (processingLimitMs, groupPaused) = (group.settings.processingLimitMs, group.settings.isPaused)
    self.featureLevel = featureLevel
    sessionMs = group.member(member)?.sessionMs ?? 0
  }
}

extension GroupSlot {
  init(_ state: GroupSlotState) {
    self.init()
    (slot, epoch, attempts) = (state.slot, state.epoch, state.attempts)
    (position, redriveEnd) = (state.workPosition, state.redriveEnd)
    (release, paused, isolated) = (state.mustRelease, state.isPaused, state.isIsolated)
    (putOff, lostOwner) = (state.retryAt != 0, state.held > 0 && !state.isIsolated)
  }
}
