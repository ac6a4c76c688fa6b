import CommitLog
package import NIOCore

/// The newest records of some logs as a reader has encoded them, for the other readers of its event loop.
package struct SharedRecords {
  private static let maxBytes = 32 << 10
  private static let maxCount = 16

  private var recent: [(log: UInt64, format: Int, offsets: Range<UInt64>, bytes: ByteBuffer)] = []

  /// Offers the last `count` records that `source` has read, from the offset `first` on. Only records without gaps are shared.
  package mutating func add(
    _ bytes: ByteBuffer, count: Int, from first: UInt64, of source: LogSource, as format: Int
  ) {
    let next = source.next
    // Each delivery of a traced record has a span.
    guard next == source.log.stableEnd, bytes.readableBytes <= Self.maxBytes,
      first + UInt64(count) == next, source.context.loop.core.tracer == nil
    else { return }
    if recent.count == Self.maxCount { recent.removeFirst() }
    recent.append((source.log.id, format, first..<next, bytes))
  }

  /// Instead of a read: the records up to the stable end, if they are shared in this format. Moves `source` past them.
  package func take(for source: LogSource, as format: Int, maxRecords: Int) -> ByteBuffer? {
    let (id, first, offsets) = (
      source.log.id, source.next, source.log.offsets.lowerBound..<source.log.stableEnd
    )
    guard offsets.contains(first), case let rest = first..<offsets.upperBound,
      rest.count <= maxRecords, !source.log.removed.overlaps(rest),
      let shared = recent.last(where: { $0.offsets == rest && $0.log == id && $0.format == format })
    else { return nil }
    source.seek(to: rest.upperBound)
    return shared.bytes
  }
}
