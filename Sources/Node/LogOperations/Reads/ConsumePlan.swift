import GRPCWire
import LogAPI

/// The start and end position of a consume call, computed from the request and the log's current range.
struct ConsumePlan {
  enum Start: Equatable {
    case at(UInt64)
    /// Start at the first record of this time or later. Its offset must be looked up on disk.
    case timestamp(UInt64)
  }

  let start: Start
  /// The call ends when it reaches this offset. Nil if it has no end, or ends at a time (see `RecordFilter`).
  let stopOffset: UInt64?
  /// Number of records between the requested offset and the first one served: removed from the log, or skipped.
  private(set) var lost: UInt64 = 0

  /// - Parameter available: the offsets that can be read now, up to the last committed record.
  init(_ request: ConsumeRequest, available: Range<UInt64>) throws(Status) {
    guard request.position.isEmpty else {
      throw .invalid("position", "only with `logs`: one log is read by offset")
    }
    switch request.stop {
    case .never, .timestamp: stopOffset = nil
    case .end: stopOffset = available.upperBound
    case .offset: stopOffset = request.stopOffset
    default: throw .invalid("stop", "\(request.stop.rawValue) is not a StopAt")
    }
    guard [.local, .linearizable].contains(request.consistency) else {
      throw .invalid("consistency", "\(request.consistency.rawValue) is not a ReadConsistency")
    }
    let first: UInt64
    switch request.start {
    case .offset: first = request.offset
    case .earliest: first = available.lowerBound
    case .latest: first = available.last ?? available.lowerBound
    case .next: first = available.upperBound
    case .tail: first = available.upperBound - min(request.offset, UInt64(available.count))
    case .timestamp:
      start = .timestamp(request.startTimestampUnixNano)
      return
    default: throw .invalid("start", "\(request.start.rawValue) is not a StartFrom")
    }
    let firstServed = try Self.firstServed(first, request.onTruncated, available)
    start = .at(firstServed)
    lost = firstServed - first
  }

  /// Returns the first offset to serve. If the requested one was removed from the log, `on_truncated` decides.
  private static func firstServed(
    _ first: UInt64, _ policy: OnTruncated, _ available: Range<UInt64>
  ) throws(Status) -> UInt64 {
    guard first < available.lowerBound else { return first }
    switch policy {
    case .fail: throw .offsetTruncated(offset: first, start: available.lowerBound)
    case .earliest: return available.lowerBound
    case .next: return available.upperBound
    default: throw .invalid("on_truncated", "\(policy.rawValue) is not an OnTruncated")
    }
  }
}
