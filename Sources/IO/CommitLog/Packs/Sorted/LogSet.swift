/// Ids of logs. Consecutive ones take no space, since they are stored like removed offsets.
package struct LogSet: Sendable {
  let ids: DeletionVector

  package var count: UInt64 { ids.count }

  func contains(_ log: UInt64) -> Bool { ids.contains(log) }
  func overlaps(_ logs: ClosedRange<UInt64>) -> Bool {
    ids.overlaps(logs.lowerBound..<logs.upperBound + 1)
  }
  func overlaps(_ other: LogSet) -> Bool { other.ids.runs().contains { ids.overlaps($0.offsets) } }
  package func allSatisfy(_ fits: (UInt64) -> Bool) -> Bool {
    ids.runs().allSatisfy { $0.offsets.allSatisfy(fits) }
  }
}

extension LogSet {
  /// This set in a few KiB of memory. If it is too scattered for that, the result also has the ids in its shortest gaps.
  var bounded: LogSet {
    let runs: [Range<UInt64>] = ids.runs().map(\.offsets)
    let gaps: [UInt64] = zip(runs, runs.dropFirst()).map { $1.lowerBound - $0.upperBound }
    guard let most = gaps.sorted(by: >).dropFirst(1_024).first else { return self }
    return LogSet(
      ids: DeletionVector(
        zip(runs, gaps + [0]).map {
          .init($0.lowerBound..<$0.upperBound + ($1 <= most ? $1 : 0), bytes: 0)
        }))
  }

  package init(ascending logs: some Sequence<UInt64>) {
    ids = DeletionVector(logs.lazy.map { .init($0..<$0 + 1, bytes: 0) })
  }
}
