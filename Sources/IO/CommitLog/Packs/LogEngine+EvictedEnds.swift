extension LogEngine {
  /// For each of these logs with evicted records up to the entry `last`, the offset after them. Waits for the bucket.
  package func evictedEnds(of logs: Set<UInt64>, through last: UInt64) throws(CommitLogError)
    -> [UInt64: UInt64]
  {
    let reader: PieceReader<D> = PieceReader(self, reach: .bucket)
    var wanted: [UInt64] = logs.sorted()
    var ends: [UInt64: UInt64] = [:]
    let sections: [PackSection] = currentView.packs.filter { $0.isRemote }.flatMap { $0.sections }
    for section in sections.reversed() where wanted.contains(where: { section.logs.contains($0) }) {
      let end: UInt64 = min(last, section.entries.upperBound)
      var next: UInt64 = section.entries.lowerBound
      while next <= end {
        let read: Pieces = try reader.read(next...end, of: LogSet(ascending: wanted)) { part in
          ends[part.log] = max(ends[part.log] ?? 0, part.endOffset)
          return false
        }
        next = read.indexes.upperBound + 1
      }
      wanted.removeAll { ends[$0] != nil }
    }
    return ends
  }
}
