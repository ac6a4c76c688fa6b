import ClusterProtocol
import CommitLog
import LogState
import Raft

/// Builds one entry with changes of Kafka's groups and offsets. Checks each against the log's end and the limits.
struct KafkaGroupWriter {
  /// No further request is taken after so many bytes, or after work on so many members and offsets.
  private static let maxBytes = 1 << 20
  private static let maxWork = 10_000

  private(set) var entry = CursorsEntry()
  /// With the changes in `entry`, as is `cursors`.
  private(set) var groups: KafkaGroupTable
  private var cursors: CursorTable
  private let state: ReplicatedState
  private let limits: GroupLimits
  private let cursorsPerSubject: Int
  /// `SequenceLimits.window`.
  private let producerWindow: UInt64
  /// From `IdleClock`.
  private let clock: UInt64
  private var (bytes, work) = (0, 0)
  /// Deletions are applied last, so they would remove the offsets of a later request in the same entry.
  private var hasDeletion = false
  let mutant: RaftMutant?

  init(
    after state: ReplicatedState, _ settings: ReplicaSettings, clock: UInt64, mutant: RaftMutant?
  ) {
    (self.state, groups, cursors) = (state, state.kafkaGroups, state.cursors)
    (limits, cursorsPerSubject) = (settings.groupLimits, settings.subjectLimits.cursors)
    (self.clock, self.mutant, producerWindow) = (clock, mutant, settings.sequenceLimits.window)
  }

  var isFull: Bool { hasDeletion || isLarge }
  private var isLarge: Bool { bytes >= Self.maxBytes || work >= Self.maxWork }

  /// The request's group; an empty one if it does not exist.
  mutating func group(of request: KafkaGroupRequest) throws(KafkaGroupRefusal) -> KafkaGroup {
    guard state.groups[request.name] == nil else { throw .nativeGroup }
    let group = groups[request.name] ?? KafkaGroup(request.name, creator: request.subject)
    work += group.members.count
    return group
  }

  /// Stores a group, unless it grows beyond a limit.
  mutating func admit(_ group: KafkaGroup) throws(KafkaGroupRefusal) {
    var next = self
    next.store(group)
    let (old, new) = (groups.usage, next.groups.usage)
    guard next.groups.count <= KafkaGroupTable.limit, next.groups.bytes <= KafkaGroupTable.maxBytes,
      group.members.count <= KafkaGroup.maxMembers, group.bytes <= KafkaGroup.maxBytes
    else { throw .tooMany }
    let creator = group.creator
    if limits.groupsPerSubject > 0, new.groups[creator] > old.groups[creator],
      new.groups[creator] + state.groups.count(of: creator) > limits.groupsPerSubject
    {
      throw .tooMany
    }
    for change in next.entry.kafkaGroups.dropFirst(entry.kafkaGroups.count) {
      for subject in change.members.map(\.subject) {
        guard new.bytes[subject] <= KafkaGroupTable.maxBytesPerSubject,
          limits.membersPerSubject == 0 || new.members[subject] <= old.members[subject]
            || new.members[subject] + state.groups.memberCount(of: subject)
              <= limits.membersPerSubject
        else { throw .tooMany }
      }
    }
    self = next
  }

  mutating func store(_ group: KafkaGroup) {
    var group = group
    if group.phase == .empty, group.idleSince == 0 { group.idleSince = clock }
    let old = groups[group.name]
    guard group != old else { return }
    let change = group.change(since: old)
    groups.apply(change)
    entry.kafkaGroups.append(change)
    entry.idleTime = clock
    bytes += change.members.reduce(2_048 + 512 * change.left.count) { $0 + $1.bytes }
  }

  // MARK: Offsets

  mutating func commit(
    _ offsets: [KafkaOffset], _ request: KafkaGroupRequest
  ) throws(KafkaGroupRefusal) -> [KafkaGroupRefusal?] {
    var group = try group(of: request)
    if request.claim.generation < 0, group.phase == .empty {
      group.idleSince = clock
      try admit(group)
    } else {
      guard groups[group.name] != nil else { throw .otherGeneration }
      var claim = request.claim
      if mutant == .offsetsIgnoreGeneration { claim.generation = group.generation }
      _ = try group.currentMember(claim, of: request.subject)
      // While the group is joining, members commit what they are about to give up.
      guard group.phase != .syncing else { throw .rebalancing }
    }
    return offsets.map { put($0, request) }
  }

  mutating func deleteOffsets(
    of logs: [String], _ request: KafkaGroupRequest
  ) throws(KafkaGroupRefusal) -> [KafkaGroupRefusal?] {
    guard let group = groups[request.name] else { throw .notFound }
    guard group.generation == request.claim.generation else { throw .interrupted }
    return logs.map { put(KafkaOffset($0, next: nil), request) }
  }

  private mutating func put(_ offset: KafkaOffset, _ request: KafkaGroupRequest)
    -> KafkaGroupRefusal?
  {
    work += 1
    let log = state.logs[offset.log]
    guard log != nil || offset.log == GroupSource.defaultLog else { return .noSuchLog }
    var cursor = CursorState()
    (cursor.name, cursor.log) = (KafkaGroupName.cursorPrefix + request.name, log?.id ?? 0)
    let old = cursors[cursor.name, of: cursor.log]
    if let next = offset.next {
      guard next <= log?.offsets.upperBound ?? state.tail.nextOffset else { return .beyondEnd }
      guard !state.histories.leaderEpochs(of: log).isAbandoned(next, of: offset.leaderEpoch) else {
        return .abandonedOffset
      }
      // Idle consumers commit the same offsets every few seconds.
      if let old, old.nextOffset == next, old.metadata.utf8.elementsEqual(offset.metadata.utf8) {
        return nil
      }
      (cursor.nextOffset, cursor.metadata) = (next, offset.metadata)
      cursor.revision = state.histories.number(of: state.tail.nextIndex)
      if old == nil { cursor.creator = request.subject }
      guard cursors.hasRoom(forOffset: cursor),
        old != nil || cursorsPerSubject == 0
          || cursors.creators[request.subject] < cursorsPerSubject
      else { return .tooMany }
    } else if old == nil {
      return nil
    }
    cursors.apply(cursor)
    entry.cursors.append(cursor)
    bytes += cursor.bytes
    return nil
  }

  // MARK: Deletion

  mutating func delete(_ name: String, withOffsetsIn logs: Set<UInt64>) throws(KafkaGroupRefusal) {
    guard let group = groups[name] else { throw .notFound }
    guard group.phase == .empty else { throw .notEmpty }
    guard logs.isSuperset(of: cursors.logs(ofGroup: name)) else { throw .interrupted }
    delete(name)
  }

  /// Deletes the groups without members that have no offsets, or whose offsets have expired.
  mutating func deleteAbandoned() {
    for group in groups.all where group.phase == .empty && !isLarge {
      guard group.idleSince != 0 else {
        store(group)
        continue
      }
      if let lifetime = lifetime(of: group), clock - min(clock, group.idleSince) >= lifetime {
        delete(group.name)
      }
    }
  }

  /// Stores the time while a group or a producer waits to be forgotten. Otherwise each election would restart that wait.
  mutating func storeTimeIfNeeded() {
    let producers: SequenceTable = state.sequences
    guard
      producers.count > 0 && producers.latestIdleFrom &+ producerWindow > state.idleTime
        || groups.all.contains(where: { $0.phase == .empty && lifetime(of: $0) != nil })
    else { return }
    entry.idleTime = clock
  }

  /// How long a group without members is kept, in nanoseconds; nil: for ever.
  private func lifetime(of group: KafkaGroup) -> UInt64? {
    let retention: UInt64? = limits.offsetRetention == 0 ? nil : limits.offsetRetention
    return cursors.hasOffsets(ofGroup: group.name)
      ? retention : min(retention ?? .max, Self.timeWithoutOffsets)
  }

  /// How long a group without members and offsets is still listed, in nanoseconds.
  private static let timeWithoutOffsets: UInt64 = 600_000_000_000

  private mutating func delete(_ name: String) {
    var change = KafkaGroupChange()
    (change.name, change.deletes, hasDeletion) = (name, true, true)
    groups.apply(change)
    entry.kafkaGroups.append(change)
    bytes += 16 + name.utf8.count
    work += cursors.logs(ofGroup: name).count
  }
}
