/// What moves between the disk and the bucket next (docs/bucket.md#keep-less-on-disk). It runs beside the steps of cleaning,
/// which never wait for the bucket.
package enum EvictionStep: Equatable, Sendable {
  /// The bucket's objects replace the files up to this entry.
  case evict(through: UInt64)
  /// The oldest file has to go, but the bucket lacks some of the entries up to this one.
  case awaitUpload(through: UInt64)
  /// The newest remote pack becomes a local one.
  case fetch(ClosedRange<UInt64>)

  /// The most files or objects in one eviction. Each object may take two requests, and one failure repeats them all.
  package static let maxFiles: Int = 1_024

  /// The oldest files go, until the rest fits in `localBytes` and space is no longer low.
  /// - Parameter uploaded: the last entry that the bucket has.
  package static func evicting(from layout: DiskLayout, localBytes: UInt64, uploaded: UInt64)
    -> EvictionStep?
  {
    var excess: UInt64 = layout.bytes.less(localBytes)
    if layout.terms.pressure > .none {
      excess = max(excess, 1, layout.room.lackingBytes(for: .evictablePack(0)))
    }
    let kept: UInt64 = layout.terms.pressure < .high ? layout.keptForFollowers : .max
    let files: [LogFile] = layout.files.filter {
      guard $0.kind == .segment else { return $0.isPack }
      return $0.last > layout.coverage.lastPacked && $0.last <= layout.terms.applied
        && $0.last < kept
    }
    var step: EvictionStep?
    for file in files.prefix(maxFiles) where excess > 0 {
      guard file.last <= uploaded else { return step ?? .awaitUpload(through: file.last) }
      (step, excess) = (.evict(through: file.last), excess.less(file.bytes))
    }
    return step
  }

  /// On a server that keeps all records, the newest remote pack comes back if there is room.
  package static func fetching(_ remote: LogFile, into layout: DiskLayout) -> EvictionStep? {
    guard layout.terms.pressure == .none, layout.terms.ahead == nil,
      remote.last < layout.coverage.floor, remote.last <= layout.terms.applied,
      layout.room.fits(.evictablePack(remote.bytes))
    else { return nil }
    return .fetch(remote.indexes)
  }
}
