/// A hash table from ids to numbers, with linear probing. It grows by a quarter, so an id takes 30 to 38 bytes.
struct JobIDTable: Sendable {
  private struct Slot {
    /// `missing` in a free slot.
    var id: JobID = .missing
    var value: Int = 0
  }

  private static let leastSlots: Int = 4

  private var slots: [Slot] = []
  private var count: Int = 0

  subscript(id: JobID) -> Int? {
    guard count > 0, case let slot = slots[place(of: id)], slot.id != .missing else { return nil }
    return slot.value
  }

  mutating func set(_ id: JobID, _ value: Int) {
    if count >= slots.count * 4 / 5 { resize() }
    let found: Int = place(of: id)
    if slots[found].id == .missing { count += 1 }
    slots[found] = Slot(id: id, value: value)
  }

  /// The table must have the id.
  mutating func remove(_ id: JobID) {
    var hole: Int = place(of: id)
    var next: Int = after(hole)
    // A search for one of the following ids must not end at the hole.
    while case let slot = slots[next], slot.id != .missing {
      if distance(from: firstPlace(of: slot.id), to: next) >= distance(from: hole, to: next) {
        (slots[hole], hole) = (slot, next)
      }
      next = after(next)
    }
    slots[hole] = Slot()
    count -= 1
    if slots.count > 4 * count + 64 { resize() }
  }

  private mutating func resize() {
    let size: Int = Self.leastSlots + count * 25 / 16
    for slot in exchange(&slots, with: [Slot](repeating: Slot(), count: size))
    where slot.id != .missing {
      let free: Int = place(of: slot.id)
      slots[free] = slot
    }
  }

  private func firstPlace(of id: JobID) -> Int {
    Int(id.low.multipliedFullWidth(by: UInt64(slots.count)).high)
  }

  private func place(of id: JobID) -> Int {
    var next: Int = firstPlace(of: id)
    while slots[next].id != .missing, slots[next].id != id { next = after(next) }
    return next
  }

  private func after(_ place: Int) -> Int { place + 1 == slots.count ? 0 : place + 1 }

  private func distance(from start: Int, to end: Int) -> Int {
    end - start + (end < start ? slots.count : 0)
  }
}
