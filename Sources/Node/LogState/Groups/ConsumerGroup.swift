package import ClusterProtocol

/// The replicated state of one consumer group. Entries record the results of the leader's decisions, so servers agree
/// even if their versions would decide differently.
package struct ConsumerGroup: Keyed, Equatable, Sendable {
  package static let maxSlots: UInt32 = 1_024
  package static let maxMembers = 1_024

  package let name: String
  package private(set) var source: GroupSource
  package var settings = GroupSettings()
  /// Grows with each change that members must learn of. Like ids and epochs, it is a `Histories.number`.
  package var generation: UInt64 = 0
  /// Invariant: ids ascend.
  package var members: [GroupMemberState] = []
  /// Invariant: `slots[n].slot == n`.
  package var slots: [GroupSlotState]
  /// By slot. Invariant: only of slots with `hasSuspect`.
  package var suspects: [UInt32: SuspectRecord] = [:]
  package var letters: GroupLetters = GroupLetters()
  /// The entry as of which the group was created or reset. It has not lost what was deleted until then.
  package var startedAsOf: UInt64 = 0
  package var deadLetters: UInt64 = 0
  package var skipped: UInt64 = 0
  /// Log time of the last change of a position, in nanoseconds since 1970.
  package var updated: UInt64 = 0

  package init(_ name: String, _ origin: GroupOrigin) {
    self.name = name
    source = GroupSource(origin)
    slots = (0..<source.slotCount).map { number in
      var slot = GroupSlotState()
      slot.slot = number
      return slot
    }
  }

  var key: String { name }
  package var id: UInt64 { source.origin.id }
  package var lowestPosition: UInt64 { slots.reduce(.max) { min($0, $1.position) } }
  package var hasRedrive: Bool { !letters.queue.isEmpty || slots.contains { $0.isRedriving } }

  package func member(_ id: UInt64) -> GroupMemberState? { members.first { $0.id == id } }

  /// - Parameter offsets: as in `GroupSource.startOffsets`.
  package mutating func start(asOf index: UInt64, offsets: [UInt64: UInt64]) {
    startedAsOf = index
    if offsets != source.startOffsets { source = GroupSource(source.origin, startOffsets: offsets) }
  }

  /// The change that makes this state out of `earlier`; nil stands for a group that does not exist.
  /// Includes `letters` only then: whoever changes them knows how.
  package func change(since earlier: ConsumerGroup?) -> GroupChange {
    let old = earlier ?? ConsumerGroup(name, source.origin)
    var change = GroupChange()
    change.name = name
    if earlier == nil { (change.origin, change.letters) = (source.origin, letters.state) }
    if settings != old.settings { change.settings = settings }
    if generation != old.generation { change.generation = generation }
    if startedAsOf != old.startedAsOf || source != old.source {
      change.startedAsOf = startedAsOf
      change.startOffsets = source.startOffsets.sorted(by: <).flatMap { [$0.key, $0.value] }
    }
    if deadLetters != old.deadLetters { change.deadLetters = deadLetters }
    if skipped != old.skipped { change.skipped = skipped }
    if updated != old.updated { change.updated = updated }
    if members != old.members {
      let ids = Set(members.map(\.id))
      let former: [UInt64: GroupMemberState] = Dictionary(old.members.map { ($0.id, $0) }) { $1 }
      change.joined = members.filter { former[$0.id] != $0 }
      change.left = old.members.map(\.id).filter { !ids.contains($0) }
    }
    for (slot, var moved) in zip(slots, old.slots) where slot != moved {
      moved.position = slot.position
      if slot == moved {
        change.positions += [UInt64(slot.slot), slot.position]
      } else {
        change.slots.append(slot)
      }
    }
    change.suspects = suspects.values.filter { old.suspects[$0.slot] != $0 }
      .sorted { $0.slot < $1.slot }
    return change
  }

  mutating func apply(_ change: GroupChange) {
    if let new = change.settings { settings = new }
    if change.generation != 0 { generation = change.generation }
    if change.startedAsOf != 0 {
      let numbers: [UInt64] = change.startOffsets
      let pairs = stride(from: 1, to: numbers.count, by: 2).map { (numbers[$0 - 1], numbers[$0]) }
      start(asOf: change.startedAsOf, offsets: Dictionary(pairs) { $1 })
    }
    if change.deadLetters != 0 { deadLetters = change.deadLetters }
    if change.skipped != 0 { skipped = change.skipped }
    if change.updated != 0 { updated = change.updated }
    if !change.left.isEmpty { members.removeAll { change.left.contains($0.id) } }
    for new in change.joined {
      if new.id <= members.last?.id ?? 0, let place = members.firstIndex(where: { $0.id == new.id })
      {
        members[place] = new
      } else {
        members.append(new)
      }
    }
    if let new = change.letters { letters.apply(new) }
    for slot in change.slots where slot.slot < slots.count { slots[Int(slot.slot)] = slot }
    for place in stride(from: 1, to: change.positions.count, by: 2)
    where change.positions[place - 1] < slots.count {
      slots[Int(change.positions[place - 1])].position = change.positions[place]
    }
    for suspect in change.suspects where suspect.slot < slots.count {
      suspects[suspect.slot] = suspect
    }
    if !change.slots.isEmpty { dropClearedSuspects() }
  }

  /// Ends all sessions, because the members may hold records and epochs of entries that were given up.
  mutating func beginHistory(_ history: UInt64) {
    (generation, members) = (history, [])
    for number in slots.indices { slots[number].assign(to: 0, epoch: history) }
    dropClearedSuspects()
  }

  private mutating func dropClearedSuspects() {
    guard !suspects.isEmpty else { return }
    suspects = suspects.filter { slots[Int($0.key)].hasSuspect }
  }
}

extension GroupSlotState {
  package var isIsolated: Bool { isolatedUntil > 0 }
  package var isRedriving: Bool { redriveEnd > 0 }
  /// Whether its next record has failed, is put off, or is being attempted alone.
  package var hasSuspect: Bool { attempts > 0 || isAttempting || retryAt != 0 }

  /// The position that its owner knows and commits: in the source, or in the queue of redriven letters.
  package var workPosition: UInt64 {
    get { isRedriving ? redriven : position }
    set { if isRedriving { redriven = newValue } else { position = newValue } }
  }

  package mutating func assign(to member: UInt64, epoch: UInt64) {
    (owner, self.epoch, mustRelease, isAttempting) = (member, epoch, false, false)
  }
}
