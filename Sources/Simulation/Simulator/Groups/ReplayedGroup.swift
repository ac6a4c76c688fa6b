import ClusterProtocol
import LogState

/// The expected state of the consumer group, computed by code that the server does not use.
struct ReplayedGroup {
  /// Empty before the group is created.
  private(set) var slots: [GroupSlotState] = []
  private(set) var members: [UInt64] = []
  /// The members that take redriven letters.
  private(set) var takers: Set<UInt64> = []
  private(set) var isPaused: Bool = false
  private var generation: UInt64 = 0
  /// Offsets of dead letters. `queue` includes those that all slots have passed.
  private var waiting: Set<UInt64> = []
  private var queue: [UInt64] = []

  mutating func apply(_ change: GroupChange) {
    if let origin = change.origin {
      slots = Array(repeating: GroupSlotState(), count: Int(origin.slots))
      for number in slots.indices { slots[number].slot = UInt32(number) }
    }
    generation = max(generation, change.generation)
    members = members.filter { !change.left.contains($0) }
    members += change.joined.map(\.id).filter { !members.contains($0) }
    takers.formUnion(change.joined.filter(\.takesRedrives).map(\.id))
    isPaused = change.settings?.isPaused ?? isPaused
    if let letters = change.letters {
      waiting.formUnion(LetterChecker.offsets(letters.added))
      waiting.subtract(LetterChecker.offsets(letters.removed))
      queue += LetterChecker.offsets(letters.queued)
    }
    for slot in change.slots { slots[Int(slot.slot)] = slot }
    for pair in 0..<change.positions.count / 2 {
      slots[Int(change.positions[2 * pair])].position = change.positions[2 * pair + 1]
    }
  }

  mutating func endSessions() {
    members = []
    for number in slots.indices { slots[number].owner = 0 }
  }

  func matches(_ group: ConsumerGroup?) -> Bool {
    guard let group else { return slots.isEmpty }
    let passed: Int = Int(slots.map(\.redriven).min() ?? 0)
    guard group.letters.waiting.flatMap(\.offsets) == waiting.sorted(),
      group.letters.queue.flatMap(\.offsets) == Array(queue.dropFirst(passed))
    else { return false }
    return group.slots == slots && group.members.map(\.id) == members
      && group.generation == generation && group.settings.isPaused == isPaused
  }
}
