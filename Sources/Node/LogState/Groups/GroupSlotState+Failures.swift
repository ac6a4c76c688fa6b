package import ClusterProtocol

/// When a failing record is given up. Without a fixed number of attempts, a failure counts against the record only if
/// its worker begins and completes others meanwhile: if all fail, the cause is likely an outage.
extension GroupSlotState {
  package static let maxStrikes: UInt32 = 5
  package static let maxFailingMs: UInt32 = 600_000
  /// The longest back-off, unless the first one is longer.
  package static let maxPauseMs: UInt64 = 30_000
  package static let maxRetryAfterMs: UInt32 = 7 * 86_400_000

  /// Whether the record has had all its attempts.
  package func isExhausted(_ settings: GroupSettings) -> Bool {
    if isRejected { return true }
    if settings.maxAttempts > 0 { return attempts >= settings.maxAttempts }
    return strikes >= Self.maxStrikes
      || failingMs >= Self.maxFailingMs && attempts >= Self.maxStrikes
  }

  /// Whether the record has failed again without another's success in between.
  package func suggestsOutage(_ settings: GroupSettings) -> Bool {
    settings.maxAttempts == 0 && attempts > strikes && retryAt == 0 && !isRejected
  }

  /// Whether a success of this member could count against the record. One that kills its workers has none to compare with.
  package func awaitsSuccess(of member: UInt64) -> Bool {
    attempts > 0 && !followsSuccess && (owner == member || struckIn == 0)
  }

  /// Whether the record at `position` in the slot `other` was certainly begun after this slot's record had failed.
  /// Handlers that were running when an outage began may still succeed.
  package func failedBefore(_ position: UInt64, in other: GroupSlotState, _ settings: GroupSettings)
    -> Bool
  {
    if other.epoch >= struckIn || other.succeededIn > struckIn { return true }
    return !other.isRedriving && position >= struckEnd || failingMs >= settings.processingLimitMs
  }

  /// - Parameter time: log time, in nanoseconds since 1970.
  package mutating func countFailure(_ settings: GroupSettings, at time: UInt64) {
    attempts = min(attempts, .max - 1) + 1
    (isPaused, retryAt) = (true, 0)
    guard settings.maxAttempts == 0 else { return }
    if strikes == 0 || followsSuccess { strikes = min(strikes, .max - 1) + 1 }
    if failedAt != 0, time > failedAt {
      // During the rest of a longer gap, no worker has tried the record.
      let pause: UInt64 = max(Self.maxPauseMs, UInt64(settings.retryMs))
      let longest: UInt64 = pause + UInt64(settings.processingLimitMs) + UInt64(settings.sessionMs)
      failingMs = UInt32(clamping: UInt64(failingMs) + min(longest, (time - failedAt) / 1_000_000))
    }
    (failedAt, followsSuccess) = (time, false)
  }

  package mutating func forgetFailures() {
    (attempts, strikes, failingMs, failedAt, retryAt) = (0, 0, 0, 0, 0)
    (struckIn, struckEnd) = (0, 0)
    (isPaused, isAttempting, isRejected, followsSuccess) = (false, false, false, false)
  }
}

extension ConsumerGroup {
  /// Whether a record keeps failing while no other of its worker succeeds.
  package var isFailing: Bool {
    guard !settings.isPaused else { return false }
    return slots.contains { slot in
      guard slot.suggestsOutage(settings), !slot.followsSuccess,
        slot.attempts - slot.strikes >= GroupSlotState.maxStrikes - 1
      else { return false }
      return !slots.contains { $0.owner == slot.owner && $0.succeededIn > slot.epoch }
    }
  }

  /// Whether a success of this member could count against a record.
  package func awaitsSuccess(of member: UInt64) -> Bool {
    settings.maxAttempts == 0 && slots.contains { $0.awaitsSuccess(of: member) }
  }
}
