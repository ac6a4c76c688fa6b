import ClusterProtocol
import LogState

/// Shares a group's slots among its members, and moves as few as it can.
enum SlotBalance {
  /// Asks members with too many slots to release some, and gives slots without an owner to members with too few.
  /// - Parameter members: the ids of those that take slots. Other owners have to release all.
  static func balance(_ slots: inout [GroupSlotState], among members: [UInt64], epoch: UInt64) {
    let takers: Set<UInt64> = Set(members)
    for slot in slots where slot.owner != 0 && !takers.contains(slot.owner) {
      slots[Int(slot.slot)].recall(epoch: epoch)
    }
    guard !members.isEmpty else { return }
    let owned = Dictionary(grouping: slots, by: \.owner)
    // Those that keep the most slots get the remainder of the division.
    let ranked = members.map { id in (id: id, kept: owned[id]?.count { !$0.mustRelease } ?? 0) }
      .sorted { ($1.kept, $0.id) < ($0.kept, $1.id) }
    var vacancies: [(turn: Int, member: UInt64)] = []
    for (rank, member) in ranked.enumerated() {
      let share = slots.count / members.count + (rank < slots.count % members.count ? 1 : 0)
      let own = (owned[member.id] ?? []).sorted { $0.easeOfMoving < $1.easeOfMoving }
      for (place, slot) in own.enumerated() {
        slots[Int(slot.slot)].mustRelease = false
        if place >= share { slots[Int(slot.slot)].recall(epoch: epoch) }
      }
      vacancies += (min(own.count, share)..<share).map { ($0, member.id) }
    }
    let free = slots.indices.filter { slots[$0].owner == 0 }
    for (number, vacancy) in zip(free, vacancies.sorted { $0 < $1 }) {
      slots[number].assign(to: vacancy.member, epoch: epoch)
    }
  }
}

extension GroupSlotState {
  fileprivate var easeOfMoving: (Int, UInt32) { (mustRelease ? 2 : isPaused ? 1 : 0, slot) }

  /// The owner of a paused slot holds none of its records, so it need not be asked.
  fileprivate mutating func recall(epoch: UInt64) {
    if isPaused { assign(to: 0, epoch: epoch) } else { mustRelease = true }
  }
}
