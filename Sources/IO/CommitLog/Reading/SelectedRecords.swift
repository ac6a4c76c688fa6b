/// A copy of those records of a part that are not removed.
struct SelectedRecords {
  private(set) var bytes: [UInt8] = []
  private(set) var count: Int = 0
  /// From the first to after the last.
  private(set) var offsets: Range<UInt64>
  /// The position after the last one, in the part's records.
  private(set) var end: Int

  /// Takes at least one record, otherwise at most `maxRecords` and `maxBytes`.
  /// - Parameters:
  ///   - start: the position of a record that is not after the first wanted one.
  ///   - endsAtMissing: whether to end before an offset that is neither removed nor among the records.
  init(
    _ records: UnsafeRawBufferPointer, from start: Int = 0, _ wanted: Range<UInt64>,
    without removed: DeletionVector,
    maxRecords: Int = .max, maxBytes: Int = .max, endsAtMissing: Bool = false
  ) {
    (offsets, end) = (wanted.lowerBound..<wanted.lowerBound, start)
    var runs: DeletionVector.Runs = removed.runs(from: wanted.lowerBound)
    var (gap, next, position): (Range<UInt64>?, UInt64, Int) = (
      runs.next()?.offsets, wanted.lowerBound, start
    )
    func passGaps() {
      while let passed = gap, passed.lowerBound <= next {
        (next, gap) = (max(next, passed.upperBound), runs.next()?.offsets)
      }
    }
    passGaps()
    while next < wanted.upperBound, let after = RecordFormat.end(ofRecordAt: position, in: records),
      let offset = RecordFormat.offset(ofRecordAt: position, in: records),
      offset < wanted.upperBound
    {
      defer { position = after }
      if offset > next {
        if endsAtMissing { return }
        next = offset
        passGaps()
      }
      guard offset == next else { continue }
      guard count == 0 || count < maxRecords && bytes.count + after - position <= maxBytes else {
        return
      }
      bytes += UnsafeRawBufferPointer(rebasing: records[position..<after])
      (offsets, count, end, next) = (
        (count == 0 ? offset : offsets.lowerBound)..<offset + 1, count + 1, after, offset + 1
      )
      passGaps()
    }
  }

  func withRun<Failure>(_ body: (RecordRun) throws(Failure) -> Void) throws(Failure) {
    try bytes.withUnsafeBufferPointer { (bytes) throws(Failure) in
      try body(RecordRun(UnsafeRawBufferPointer(bytes), offsets, count: count))
    }
  }
}
