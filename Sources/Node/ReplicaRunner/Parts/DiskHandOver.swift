import Replication

/// What the event loop and the disk thread pass to each other; closures that captured it would be allocated for each write.
/// Needs no lock: the replica gives out no further jobs until it has the results.
final class DiskHandOver {
  var jobs: [DiskJob] = []
  var results: DiskTurn?
  /// When the jobs ran, in nanoseconds of uptime.
  var time: Range<UInt64> = 0..<0
}
