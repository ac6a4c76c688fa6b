import ClusterProtocol
import LogState

/// Takes slots from the source to the queue of redriven letters, and back. A slot is on one of the two for a whole epoch, so
/// a letter is never handled beside a record of its key, and commits need no rules of their own.
enum SlotRedrive {
  /// - Parameter epoch: the one that this entry gives. Nobody has work in it yet.
  static func steer(_ group: inout ConsumerGroup, epoch: UInt64) {
    let end: UInt64 = group.letters.places.upperBound
    let takers: Set<UInt64> = Set(group.members.lazy.filter(\.takesRedrives).map(\.id))
    for var slot in group.slots {
      let isTaken: Bool = takers.contains(slot.owner)
      // An older member would take places of the queue for positions of the source.
      if slot.isRedriving, slot.redriven >= slot.redriveEnd || slot.owner != 0 && !isTaken {
        slot.forgetFailures()
        (slot.redriveEnd, slot.held, slot.isolatedUntil, slot.epoch) = (0, 0, 0, epoch)
      }
      let next: UInt64 = max(slot.redriven, group.letters.places.lowerBound)
      // Letters pass a record that was put off, once its time has come.
      let isHeldUp: Bool = slot.attempts > 0 || slot.isPaused || slot.isAttempting
      if isTaken, !slot.isRedriving, next < end, !isHeldUp, !slot.isIsolated {
        if slot.epoch == epoch {
          (slot.redriven, slot.redriveEnd, slot.held, slot.retryAt) = (next, end, 0, 0)
        } else {
          // A new epoch would make the owner drop what it has handled.
          slot.mustRelease = true
        }
      }
      group.slots[Int(slot.slot)] = slot
    }
  }
}
