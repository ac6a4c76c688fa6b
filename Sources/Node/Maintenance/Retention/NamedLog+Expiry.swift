import ClusterProtocol
import CommitLog
package import LogState

/// When a log expires. Reads are reported to the leader only now and then, so idle logs live a little longer.
extension NamedLog {
  /// A read within this time after `lastUse` is not reported, in nanoseconds.
  private var unreported: UInt64 { UInt64(clamping: min(idleMs, 1 << 42)) * 125_000 }

  /// How long the log stays after `lastUse`, in nanoseconds.
  var idleTime: UInt64 { 9 * unreported }

  /// The last entry that has written to the log or reported a read, and its log time.
  var lastUse: (index: UInt64, time: UInt64) {
    let stream = stream
    return (max(stream.usedIndex, parts.lastEntry ?? 0), max(stream.usedTime, lastTime))
  }

  /// Whether the leader has to be told of a read at this time, in nanoseconds since 1970.
  package func needsReport(ofReadAt now: UInt64) -> Bool {
    // A clock that differs from the cluster's must cause more reports, not fewer.
    idleMs > 0 && max(now, lastUse.time) - min(now, lastUse.time) >= unreported
  }

  package func hasExpired(at now: UInt64?) -> Bool {
    settings.expires > 0 && settings.expires <= now ?? 0
  }

  package func isIdle(at now: UInt64?) -> Bool {
    guard idleMs > 0, let now, now > lastUse.time else { return false }
    return now - lastUse.time >= idleTime
  }
}
