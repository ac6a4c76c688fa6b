import CommitLog
import Raft
package import SimulatedDisk

extension SimulatedDisk {
  /// The disk as the next process finds it when only the process has ended.
  package func afterPowerCutOfNothing() -> SimulatedDisk {
    var random = SeededRandom(seed: 1)
    return afterPowerCut(.all, &random)
  }

  /// The checkpoint files of the only log.
  package func checkpoints() throws -> [String] {
    let folder = "/data/logs/\(UniqueID(high: 1, low: 3))"
    return try names(in: folder).filter { $0.hasSuffix("checkpoint") }.map { "\(folder)/\($0)" }
  }

  /// Damages one byte of a file, or all of them.
  package func spoil(_ file: String, at place: Int? = nil) {
    var bytes = bytes(of: file)
    for index in bytes.indices where place == nil || index == min(place ?? 0, bytes.count - 1) {
      bytes[index] = ~bytes[index]
    }
    setBytes(bytes, of: file)
  }
}
