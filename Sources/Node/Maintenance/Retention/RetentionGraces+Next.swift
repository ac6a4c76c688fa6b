import ClusterProtocol
import LogState

extension RetentionGraces {
  /// The graces that a log needs now (rule 55). Only the second one is ever extended, so that the log's start moves on although
  /// one long transaction follows another.
  /// - Parameter isOverdue: whether the limits would delete an open record if its transaction committed now.
  /// - Parameter length: of a grace, in nanoseconds.
  /// - Parameter now: the cluster time; nil if it is unknown.
  func next(for log: NamedLog, isOverdue: Bool, length: UInt64, at now: UInt64?) -> RetentionGraces
  {
    var next: RetentionGraces = self
    if let now {
      for place in all.indices where all[place].began == 0 && log.stableEnd > all[place].stableEnd {
        (next.all[place].began, next.all[place].end) = (now, log.offsets.upperBound)
      }
      next.all.removeAll {
        $0.began > 0 && (now - min(now, $0.began) >= length || $0.end <= log.offsets.lowerBound)
      }
    }
    guard isOverdue, next.all.last?.stableEnd != log.stableEnd else { return next }
    var grace = RetentionGrace()
    grace.offset = next.all.count > 1 ? next.all.removeLast().offset : log.stableEnd
    grace.stableEnd = log.stableEnd
    next.all.append(grace)
    return next
  }
}
