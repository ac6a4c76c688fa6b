import DistlogClient
import LogAPI

extension LogDescription {
  /// The names of the partitions that change together with this log, if it is the first.
  var otherPartitions: [String] {
    (1..<max(1, Int32(clamping: partitions))).compactMap { LogName.partition($0, of: name) }
  }
}
