extension LogEngine {
  /// The offset after the records that are past the limits of `retention`; 0 if none is. These are the records before
  /// `retentionTarget`, and those that are too old and only wait for the rest of their segment. Changes nothing.
  package func endOfExpired(
    _ retention: Retention, now: UInt64?, keeping hold: RetentionHold?, reach: Reach
  ) throws(CommitLogError) -> UInt64 {
    // Retention does without this search while the bucket fails, and deletes more later.
    if evictedThrough > 0, retention.age > 0, let now, now > retention.age {
      _ = try currentView.firstPiece(ofDefault: true, packLoader(reach), skipsFaults: true) {
        $0.storedBy >= now - retention.age
      }
    }
    let target =
      try targetInClosedSegments(
        retention, now: now, keeping: hold, reach: reach)?.offset
      ?? 0
    guard retention.age > 0, let now, now > retention.age else { return target }
    return try consistently { (view) throws(CommitLogError) in
      let young = try view.firstFrame { $0.logTime >= now - retention.age }?.header
      var end = young?.baseOffset ?? view.tail.nextOffset
      // A time from a fast clock does not keep the active segment open.
      if let young, young.logTime > now, young.logTime - now > retention.age,
        try view.activeIsOld(retention.age, now: now)
      {
        end = view.tail.nextOffset
      }
      guard end > max(target, view.floorOffset) else { return target }
      let sizes = view.defaultBytes
      let ends = view.segments.dropFirst().map(\.baseOffset) + [view.tail.nextOffset]
      let expired = (0...view.segment(ofOffset: end - 1)).map { (end: ends[$0], bytes: sizes[$0]) }
      let last = expired.prefix(hold?.removable(expired) ?? expired.count).last
      return max(target, min(end, last?.end ?? 0))
    }
  }
}
