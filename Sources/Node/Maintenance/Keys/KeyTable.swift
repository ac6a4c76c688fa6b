/// A hash table from keys to offsets, with linear probing. Its owner decides when it grows.
struct KeyTable {
  struct Slot {
    var hash: KeyHash = KeyHash()
    /// The offset after the key's record; 0 in a free slot.
    var end: UInt64 = 0
  }

  private static let leastSlots: Int = 16

  private(set) var slots: [Slot] = []
  private(set) var count: Int = 0

  init() {}

  /// A table with these keys, and room for a quarter more.
  init(_ used: [Slot]) {
    slots = [Slot](repeating: Slot(), count: Self.leastSlots + used.count * 25 / 16)
    count = used.count
    for slot in used {
      let free: Int = place(of: slot.hash)
      slots[free] = slot
    }
  }

  var used: [Slot] { slots.filter { $0.end != 0 } }
  var bytes: Int { slots.count * MemoryLayout<Slot>.stride }

  func offset(of hash: KeyHash) -> UInt64? {
    let end: UInt64 = slots.isEmpty ? 0 : slots[place(of: hash)].end
    return end == 0 ? nil : end - 1
  }

  /// Returns false if the key is new, and four fifths of the slots are used.
  mutating func set(_ offset: UInt64, of hash: KeyHash) -> Bool {
    guard !slots.isEmpty else { return false }
    let found: Int = place(of: hash)
    if slots[found].end == 0 {
      guard count < slots.count * 4 / 5 else { return false }
      count += 1
    }
    slots[found] = Slot(hash: hash, end: offset + 1)
    return true
  }

  private func firstPlace(of hash: KeyHash) -> Int {
    Int(hash.high.multipliedFullWidth(by: UInt64(slots.count)).high)
  }

  private func place(of hash: KeyHash) -> Int {
    var next: Int = firstPlace(of: hash)
    while slots[next].end != 0, slots[next].hash != hash {
      next = next + 1 == slots.count ? 0 : next + 1
    }
    return next
  }
}
