import LogAPI

/// The slots of which a worker certainly has no record. Only those may be released, or have a suspect record attempted.
///
/// A request may be a late copy, whose worker is busy with the response to the original. It looks just like the repeat after a
/// lost response. Only a request that is the first to commit its results proves that the worker has no records. Any other
/// is answered with a receipt that names the slots in question, and has none of their records. That receipt is the proof.
struct IdleSlots {
  /// The proof ends when a slot moves on.
  private let known: [UInt32: WorkReceipt.Slot]

  /// For the first request that has committed its results.
  init(after assignment: GroupAssignment) {
    self.init(
      assignment.slots.filter { $0.release || $0.isolated }.map { WorkReceipt.Slot(idle: $0) })
  }

  init(namedIn receipt: WorkReceipt?) {
    self.init(receipt?.slots.filter { $0.from == $0.end } ?? [])
  }

  private init(_ slots: [WorkReceipt.Slot]) {
    known = Dictionary(slots.map { ($0.number, $0) }) { $1 }
  }

  func contains(_ slot: GroupSlot) -> Bool { known[slot.slot] == WorkReceipt.Slot(idle: slot) }
}

extension WorkReceipt.Slot {
  init(idle slot: GroupSlot) {
    self.init(number: slot.slot, epoch: slot.epoch, from: slot.position, end: slot.position)
  }
}

extension GroupProgress {
  init(releasing slot: GroupSlot) {
    self.init(WorkReceipt.Slot(idle: slot), to: slot.position)
    release = true
  }
}
