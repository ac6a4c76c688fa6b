package import ClusterProtocol
import CommitLog
import Maintenance
import Mutants
package import Replication
package import LogState

/// Builds one entry with changes of Kafka's groups and offsets. Checks each against the log's end and the limits.
package struct KafkaGroupWriter {
  /// No further request is taken after so many bytes, or after work on so many members and offsets.
  private static let maxBytes = 1 << 20
  private static let maxWork = 10_000
  private static let tooManyOffsets: KafkaGroupRefusal = .tooMany(
    "\(CursorTable.maxOffsets) Kafka offsets, or \(CursorTable.maxOffsetBytes) bytes of them")

  package private(set) var entry = CursorsEntry()
  /// With the changes in `entry`, as is `cursors`.
  package private(set) var groups: KafkaGroupTable
  private var cursors: CursorTable
  private let state: ReplicatedState
  private let limits: GroupLimits
  private let cursorsPerSubject: Int
  /// `SequenceLimits.window`.
  private let producerWindow: UInt64
  /// From `IdleClock`.
  private let clock: UInt64
  package private(set) var bytes: Int = 0
  private var work: Int = 0
  /// The cursors that open transactions will create; nil until a limit is near.
  private var reserved: CursorTable?
  /// Deletions are applied last, so they would remove the offsets of a later request in the same entry.
  private var hasDeletion = false
  /// The limit that the last request has run into, if idle groups count towards it.
  package private(set) var shortage: IdleGroups.Shortage?
  /// The names of the groups that were deleted to make room.
  private(set) var evicted: [String] = []

  package init(
    after state: ReplicatedState, _ settings: ReplicaSettings, limits: GroupLimits = GroupLimits(),
    clock: UInt64
  ) {
    (self.state, groups, cursors) = (state, state.kafkaGroups, state.cursors)
    (self.limits, cursorsPerSubject) = (limits, settings.subjectLimits.cursors)
    (self.clock, producerWindow) = (clock, settings.sequenceLimits.window)
  }

  var logs: LogTable { state.logs }
  var isFull: Bool { hasDeletion || isLarge }
  private var isLarge: Bool { bytes >= Self.maxBytes || work >= Self.maxWork }

  /// The request's group; an empty one if it does not exist.
  mutating func group(of request: KafkaGroupRequest) throws(KafkaGroupRefusal) -> KafkaGroup {
    shortage = nil
    guard state.groups[request.name] == nil else { throw .nativeGroup }
    work += 1
    return groups[request.name] ?? KafkaGroup(request.name, creator: request.subject)
  }

  /// Stores a group, unless it grows beyond a limit.
  mutating func admit(_ group: KafkaGroup) throws(KafkaGroupRefusal) {
    guard let change = change(to: group) else { return }
    var next: KafkaGroupTable = groups
    next.apply(change)
    try require(next.count, atMost: KafkaGroupTable.limit, "Kafka groups", .groups)
    try require(next.bytes, atMost: KafkaGroupTable.maxBytes, "bytes of all Kafka groups", .bytes)
    if let limit = group.exceededLimit { throw .tooMany(limit) }
    let (old, new, creator) = (groups.usage, next.usage, group.creator)
    if limits.groupsPerSubject > 0, new.groups[creator] > old.groups[creator] {
      try require(
        new.groups[creator] + state.groups.count(of: creator), atMost: limits.groupsPerSubject,
        "groups (limits.groupsPerSubject)", .quota(creator))
    }
    for subject in [creator] + change.members.map(\.subject) + change.matches.map(\.subject) {
      try require(
        new.bytes[subject], atMost: KafkaGroupTable.maxBytesPerSubject,
        "bytes of a subject in Kafka groups", .quota(subject))
      guard limits.membersPerSubject > 0, new.members[subject] > old.members[subject] else {
        continue
      }
      try require(
        new.members[subject] + state.groups.memberCount(of: subject),
        atMost: limits.membersPerSubject, "members (limits.membersPerSubject)")
    }
    groups = next
    append(change)
  }

  mutating func store(_ group: KafkaGroup) {
    guard let change = change(to: group) else { return }
    groups.apply(change)
    append(change)
  }

  private mutating func require(
    _ amount: Int, atMost limit: Int, _ unit: String, _ kind: IdleGroups.Shortage? = nil
  ) throws(KafkaGroupRefusal) {
    guard amount <= limit else { throw refuse(.tooMany("\(limit) \(unit)"), kind) }
  }

  private mutating func refuse(_ refusal: KafkaGroupRefusal, _ kind: IdleGroups.Shortage?)
    -> KafkaGroupRefusal
  {
    shortage = kind
    return refusal
  }

  /// Nil if the group is stored as it is.
  private func change(to group: KafkaGroup) -> KafkaGroupChange? {
    let old: KafkaGroup? = groups[group.name]
    var change: KafkaGroupChange = group.change(since: old)
    if group.phase == .empty, group.idleSince == 0 { change.idleSince = clock }
    return change == old?.head ? nil : change
  }

  private mutating func append(_ change: KafkaGroupChange) {
    entry.kafkaGroups.append(change)
    entry.idleTime = clock
    bytes += change.members.reduce(2_048 + 512 * change.left.count) { $0 + $1.bytes }
    bytes += change.matches.reduce(0) { $0 + $1.bytes }
    bytes += change.subscriptions.reduce(256 * change.unsubscribed.count) { $0 + $1.bytes }
  }

  mutating func configure(_ old: KafkaGroup, _ edit: KafkaGroupSettings) throws(KafkaGroupRefusal) {
    var group: KafkaGroup = old
    group.settings = old.settings.applying(edit)
    if group.settings != old.settings { try admit(group) }
  }

  // MARK: Subscriptions

  mutating func subscribe(_ group: inout KafkaGroup, to topics: [String]) throws(KafkaGroupRefusal)
  {
    work += topics.count
    for topic in topics where group.subscriptions[topic]?.isFormer != false {
      var new: KafkaSubscription =
        group.subscriptions[topic] ?? KafkaSubscription(to: topic, in: state)
      new.isFormer = false
      group.setSubscription(to: topic, new)
      work += Int(state.logs[topic]?.partitions ?? 0)
      try require(
        group.subscriptions.bytes, atMost: KafkaSubscriptions.maxBytes,
        "bytes of a Kafka group's topics")
    }
  }

  /// The step's group. A subscription that no member has renewed stays while its topic exists: its member may come back.
  mutating func group(after step: any KafkaStep) -> KafkaGroup {
    work += step.work
    var group: KafkaGroup = step.group
    guard let named = step.namedTopics else { return group }
    for var former in group.subscriptions.all where named[former.topic] == nil {
      former.isFormer = true
      group.setSubscription(to: former.topic, settings(of: former.topic) == nil ? nil : former)
    }
    return group
  }

  private func settings(of topic: String) -> LogSettings? {
    topic == GroupSource.defaultLog ? state.settings : state.logs[topic]?.settings
  }

  /// The existing topics of these logs, each once.
  private func topics(of logs: [String]) -> [String] {
    Set(logs.map { LogTable.topic(ofPartition: $0) ?? $0 }).filter { settings(of: $0) != nil }
      .sorted()
  }

  // MARK: Offsets

  package mutating func commit(
    _ offsets: [KafkaOffset], _ request: KafkaGroupRequest
  ) throws(KafkaGroupRefusal) -> [KafkaGroupRefusal?] {
    try admitCommit(of: offsets, request, isPending: false)
    return offsets.map { put($0, request) }
  }

  /// Checks the offsets of a transaction, and adds the valid ones to `pending`. They count towards the limits from now on.
  /// The same writer must not be used for `commit`.
  package mutating func reserve(
    _ offsets: [KafkaOffset], _ request: KafkaGroupRequest, in pending: inout [CursorState]
  ) throws(KafkaGroupRefusal) -> [KafkaGroupRefusal?] {
    try admitCommit(of: offsets, request, isPending: true)
    var results: [KafkaGroupRefusal?] = []
    for offset in offsets {
      do throws(KafkaGroupRefusal) {
        var cursor: CursorState = try validCursor(for: offset, request)
        // The commit creates the cursor again if it was deleted in between.
        cursor.creator = request.subject
        let isNew: Bool = cursors[cursor.name, of: cursor.log] == nil
        if offset.next != nil { try requireRoom(for: cursor, isNew: isNew) }
        if isNew, !state.transactions.hasPendingOffset(ofGroup: request.name, in: cursor.log) {
          cursors.apply(cursor)
        }
        if offset.next == nil {
          cursor.nextOffset = state.histories.number(of: state.tail.nextIndex)
        }
        pending.append(cursor)
        results.append(nil)
      } catch {
        results.append(error)
      }
    }
    return results
  }

  /// Throws unless the client may commit for its group.
  private mutating func admitCommit(
    of offsets: [KafkaOffset], _ request: KafkaGroupRequest, isPending: Bool
  ) throws(KafkaGroupRefusal) {
    var group: KafkaGroup = try group(of: request)
    // Before KIP-447, producers did not name their consumer.
    let isAnonymous: Bool =
      request.claim.generation < 0 && request.claim.id.isEmpty && request.claim.instance.isEmpty
    if request.claim.generation < 0, group.phase == .empty {
      group.idleSince = clock
      try admit(group)
    } else if !(isPending && isAnonymous) {
      guard groups[group.name] != nil else { throw isPending ? .otherGeneration : .notFound }
      var claim = request.claim
      if Mutant.offsetsIgnoreGeneration.isOn { claim.generation = group.generation }
      // A producer may have other credentials than its consumer. It could also commit without naming a member.
      let consumer: String? = isPending ? group.members[claim.id]?.subject : nil
      try group.requireOwner(claim, of: consumer ?? request.subject)
      // While the group is joining, members commit what they are about to give up. For producers, this refusal is fatal.
      guard isPending || group.phase != .syncing else { throw .rebalancing }
      // Members that have joined below the feature level do not join again for it. No limit of this may refuse their offsets.
      let new: [String] = topics(of: offsets.map(\.log)).filter { group.subscriptions[$0] == nil }
      if !new.isEmpty, (try? subscribe(&group, to: new)) != nil {
        try? admit(group)
      }
    }
  }

  mutating func deleteOffsets(
    of logs: [String], _ request: KafkaGroupRequest
  ) throws(KafkaGroupRefusal) -> [KafkaGroupRefusal?] {
    guard var group = groups[request.name] else { throw .notFound }
    guard group.generation == request.claim.generation else { throw .interrupted }
    // While the server assigns, a member can subscribe without a new generation.
    if group.serverAssigns {
      let subscribed: [String] = group.subscribedTopics
      work += subscribed.count
      guard Set(topics(of: logs)).isDisjoint(with: subscribed) else { throw .interrupted }
    }
    let results: [KafkaGroupRefusal?] = logs.map { put(KafkaOffset($0, next: nil), request) }
    let cursor: String = KafkaGroupName.cursorPrefix + group.name
    for topic in topics(of: logs) where group.subscriptions[topic] != nil {
      let ids: [UInt64] = state.logs[topic].map(state.logs.partitions)?.map(\.id) ?? [0]
      work += ids.count
      if ids.allSatisfy({ cursors[cursor, of: $0] == nil }) {
        group.setSubscription(to: topic, nil)
      }
    }
    store(group)
    return results
  }

  private mutating func put(_ offset: KafkaOffset, _ request: KafkaGroupRequest)
    -> KafkaGroupRefusal?
  {
    work += 1
    do throws(KafkaGroupRefusal) {
      var cursor: CursorState = try validCursor(for: offset, request)
      let old: CursorState? = cursors[cursor.name, of: cursor.log]
      if let next = offset.next {
        // Idle consumers commit the same offsets every few seconds.
        if let old, old.nextOffset == next, old.metadata.utf8.elementsEqual(offset.metadata.utf8),
          !state.logs.hasOpenTransactions
            || !state.transactions.hasPendingOffset(ofGroup: request.name, in: cursor.log)
        {
          return nil
        }
        if old == nil { cursor.creator = request.subject }
        try requireRoom(for: cursor, isNew: old == nil)
      } else if old == nil {
        return nil
      }
      cursors.apply(cursor)
      entry.cursors.append(cursor)
      bytes += cursor.bytes
      return nil
    } catch {
      return error
    }
  }

  /// The cursor that stores or removes an offset, without its creator.
  private func validCursor(for offset: KafkaOffset, _ request: KafkaGroupRequest)
    throws(KafkaGroupRefusal) -> CursorState
  {
    let log: NamedLog? = state.logs[offset.log]
    guard log != nil || offset.log == GroupSource.defaultLog else { throw .noSuchLog }
    var cursor: CursorState = CursorState()
    (cursor.name, cursor.log) = (KafkaGroupName.cursorPrefix + request.name, log?.id ?? 0)
    guard let next = offset.next else { return cursor }
    let epochs: LeaderEpochs = state.histories.leaderEpochs(of: log)
    if next > log?.offsets.upperBound ?? state.tail.nextOffset {
      // A client without a leader epoch may have read the deleted log of this name.
      let mayBeOld: Bool = offset.leaderEpoch < 0 && state.deletions.names.contains(offset.log)
      guard !mayBeOld, !epochs.mayPrecedeLoss(offset.leaderEpoch) else { throw .beyondEnd }
    }
    guard !epochs.isAbandoned(next, of: offset.leaderEpoch) else { throw .abandonedOffset }
    (cursor.nextOffset, cursor.metadata) = (next, offset.metadata)
    cursor.revision = state.histories.number(of: state.tail.nextIndex)
    return cursor
  }

  /// Leaves room for the cursors of open transactions, whose commits cannot be refused.
  private mutating func requireRoom(for cursor: CursorState, isNew: Bool)
    throws(KafkaGroupRefusal)
  {
    guard cursors.hasRoom(forOffset: cursor) else { throw refuse(Self.tooManyOffsets, .offsets) }
    guard isNew else { return }
    let transactions: TransactionTable = state.transactions
    let left: Int = CursorTable.maxOffsets - cursors.offsetUse.count
    let leftOfSubject: Int =
      cursorsPerSubject == 0 ? Int.max : cursorsPerSubject - cursors.creators[cursor.creator]
    let quota: Int = cursorsPerSubject
    func tooManyOfSubject() -> KafkaGroupRefusal {
      .tooMany("\(quota) cursors (limits.cursorsPerSubject)")
    }
    guard leftOfSubject > 0 else { throw refuse(tooManyOfSubject(), .quota(cursor.creator)) }
    let pending: TransactionTable.Usage = transactions.pendingOffsets
    if pending.total < left, pending.subjects[cursor.creator] < leftOfSubject { return }
    let taken: CursorTable = reserved ?? newCursors(of: transactions)
    reserved = taken
    if taken[cursor.name, of: cursor.log]?.creator == cursor.creator { return }
    guard taken.offsetUse.count < left else { throw refuse(Self.tooManyOffsets, .offsets) }
    guard taken.creators[cursor.creator] < leftOfSubject else {
      throw refuse(tooManyOfSubject(), .quota(cursor.creator))
    }
  }

  private func newCursors(of transactions: TransactionTable) -> CursorTable {
    var new: CursorTable = CursorTable()
    for transaction in transactions.open {
      for offset in transaction.offsets where state.cursors[offset.name, of: offset.log] == nil {
        new.apply(offset)
      }
    }
    return new
  }

  // MARK: Deletion

  package mutating func delete(_ name: String, withOffsetsIn logs: Set<UInt64>)
    throws(KafkaGroupRefusal)
  {
    guard let group = groups[name] else { throw .notFound }
    guard group.phase == .empty, !state.transactions.hasPendingOffsets(ofGroup: name) else {
      throw .notEmpty
    }
    guard logs.isSuperset(of: cursors.logs(ofGroup: name)) else { throw .interrupted }
    delete(name)
  }

  /// Deletes the groups without members that have no offsets, or whose offsets have expired. Their settings stay.
  package mutating func deleteAbandoned(by defaults: RetentionDefaults) {
    let transactions: TransactionTable = state.transactions
    for var group in groups.all where group.phase == .empty && !isLarge {
      // The time of pending offsets begins with their commit.
      guard group.idleSince != 0, !transactions.hasPendingOffsets(ofGroup: group.name) else {
        group.idleSince = clock
        store(group)
        continue
      }
      if let lifetime = lifetime(of: group, defaults),
        clock - min(clock, group.idleSince) >= lifetime
      {
        deleteAllButSettings(of: group)
      }
    }
  }

  /// Deletes rested groups while a count is above nine tenths of its limit. Cursors and native groups share some of these
  /// limits, and their requests do not call `makeRoom`.
  mutating func deleteRested() {
    func isNear(_ amount: Int, _ limit: Int) -> Bool { limit > 0 && amount >= limit - limit / 10 }
    for group in IdleGroups(groups, cursors, state.transactions, clock: clock).rested
    where !isLarge {
      let (use, creator): ((count: Int, bytes: Int), String) = (cursors.offsetUse, group.creator)
      let ofCreator: Int = groups.usage.groups[creator] + state.groups.count(of: creator)
      if isNear(groups.count, KafkaGroupTable.limit) || isNear(use.count, CursorTable.maxOffsets)
        || isNear(use.bytes, CursorTable.maxOffsetBytes)
        || isNear(ofCreator, limits.groupsPerSubject)
        || isNear(cursors.creators[creator], cursorsPerSubject)
      {
        evict(group)
      }
    }
  }

  /// Deletes idle groups for a request that has run into a limit. Returns whether there were any. The request must then be
  /// repeated with the next writer.
  /// - Parameter transactions: with the changes of the entry, if it has any.
  package mutating func makeRoom(
    _ shortage: IdleGroups.Shortage?, for request: KafkaGroupRequest,
    _ transactions: TransactionTable? = nil
  ) -> Bool {
    guard let shortage else { return false }
    var needed: Int = 1
    if case .offsets = shortage, case .commit(let offsets) = request.action {
      let name: String = KafkaGroupName.cursorPrefix + request.name
      let new: Int = offsets.count { cursors[name, of: state.logs[$0.log]?.id ?? 0] == nil }
      needed = max(1, cursors.offsetUse.count + new - CursorTable.maxOffsets)
    }
    let idle = IdleGroups(groups, cursors, transactions ?? state.transactions, clock: clock)
    let before: Int = evicted.count
    for group in idle.candidates(for: shortage) where group.name != request.name {
      needed -= max(1, cursors.logs(ofGroup: group.name).count)
      evict(group)
      if needed <= 0 || isLarge { break }
    }
    return evicted.count > before
  }

  package var evictionWarning: ReplicaEffect? {
    evicted.first.map {
      .warning(
        "deleting the longest idle Kafka groups and their offsets, to stay within a limit",
        fields: ["group": $0, "groups": String(evicted.count)])
    }
  }

  private mutating func evict(_ group: KafkaGroup) {
    evicted.append(group.name)
    deleteAllButSettings(of: group)
  }

  private mutating func deleteAllButSettings(of group: KafkaGroup) {
    delete(group.name)
    var rest = KafkaGroup(group.name, creator: group.creator)
    rest.settings = group.settings
    if !rest.settings.areDefaults { store(rest) }
  }

  /// Stores the time while a group or a producer waits to be forgotten, or a group to have rested. Otherwise each election would restart that wait.
  mutating func storeTimeIfNeeded(by defaults: RetentionDefaults) {
    func waits(_ group: KafkaGroup) -> Bool {
      group.phase == .empty
        && (state.idleTime < group.idleSince &+ IdleGroups.restTime
          || lifetime(of: group, defaults) != nil)
    }
    guard state.awaitsIdleTime(window: producerWindow) || groups.all.contains(where: waits) else {
      return
    }
    entry.idleTime = clock
  }

  /// How long a group without members is kept, in nanoseconds; nil: while there is room.
  private func lifetime(of group: KafkaGroup, _ defaults: RetentionDefaults) -> UInt64? {
    let retention: UInt64? = defaults.offsetRetention == 0 ? nil : defaults.offsetRetention
    let isNeeded: Bool =
      cursors.hasOffsets(ofGroup: group.name)
      || group.subscriptions.all.contains {
        settings(of: $0.topic)?.retainsForCursors(orElse: defaults.retainsForCursors) == true
      }
    if !isNeeded, !group.settings.areDefaults, group.subscriptions.bytes == 0 { return nil }
    return isNeeded
      ? retention : min(retention ?? .max, Self.timeWithoutOffsets)
  }

  /// How long a group without members, offsets and held records is still listed, in nanoseconds.
  private static let timeWithoutOffsets: UInt64 = 600_000_000_000

  private mutating func delete(_ name: String) {
    var change = KafkaGroupChange()
    (change.name, change.deletes, hasDeletion) = (name, true, true)
    groups.apply(change)
    entry.kafkaGroups.append(change)
    bytes += 16 + name.utf8.count
    for log in cursors.logs(ofGroup: name) {
      var removal: CursorState = CursorState()
      (removal.name, removal.log) = (KafkaGroupName.cursorPrefix + name, log)
      cursors.apply(removal)
      work += 1
    }
  }
}
