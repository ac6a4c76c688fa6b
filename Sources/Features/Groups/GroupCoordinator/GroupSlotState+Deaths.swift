import ClusterProtocol

/// Which records are isolated when a slot's owners die. For most members, only an upper bound of their records is known.
/// Others report them, once the slot has lost an owner. For those, `held` is 1 for that loss, plus the records.
extension GroupSlotState {
  /// - Parameter hangs: whether the owner is about to be lost for that. Then one loss is enough.
  mutating func hold(_ records: UInt32, hangs: Bool) {
    if held > 0 || hangs { held = 1 + records }
  }

  /// - Parameter end: the position before which all of the owner's records lie.
  mutating func lose(_ owner: GroupMemberState, hangs: Bool, end: UInt64) {
    if owner.reportsHeld {
      (held, isolatedUntil) = held > 1 ? (held - 1, end) : (1, 0)
    } else {
      if held > 0 || hangs { isolatedUntil = end }
      held = max(held, owner.maxUncommitted)
    }
  }
}

extension GroupMemberState {
  var reportsHeld: Bool { maxUncommitted == 0 }
}
