package import CommitLog
import LogState
import Maintenance
import Raft

extension Inspection {
  /// Adds a finding if the state before the first entry is lost in the data folder `path`. Later checkpoints follow from it.
  package mutating func checkOldestCheckpoint(in path: String) throws(CommitLogError) {
    let disk = LinuxDisk(readOnly: true)
    guard let identity, let firstIndex, firstIndex > 1,
      (try? BootstrapFile(in: path, disk: disk).read())?.phase == .member
    else { return }
    let checkpoints = Checkpoints(folder: "\(path)/logs/\(identity.logInstanceID)", disk: disk)
    let oldest = checkpoints[firstIndex - 1]
    // The next start replaces the log by a snapshot, if there is one.
    guard try !oldest.isReadable(), try !checkpoints.snapshot.isReadable() else { return }
    let file = checkpoints.folder + "/" + Checkpoints<LinuxDisk>.name(firstIndex - 1)
    let fault = disk.exists(file) ? "damaged" : "missing"
    let hasLater = try (checkpoints.latest()?.position.index ?? 0) >= firstIndex - 1
    add(
      "the oldest checkpoint is \(fault)\(hasLater ? "" : ", and no later one can be read")",
      in: file, hasLater ? .useLaterCheckpoint : .fetchState)
  }

  /// Whether a repair of the data folder `path` would cut entries that its oldest checkpoint includes, and so leave no state.
  package func cutsOldestCheckpoint(in path: String) -> Bool {
    guard let identity, let firstIndex, firstIndex > 1 else { return false }
    let checkpoints: Checkpoints<LinuxDisk> = Checkpoints(
      folder: "\(path)/logs/\(identity.logInstanceID)", disk: LinuxDisk(readOnly: true))
    guard let included = (try? checkpoints[firstIndex - 1].read())?.position.index,
      included >= firstIndex
    else { return false }
    return findings.contains {
      if case .cutLog(let index, _) = $0.remedy { index <= included } else { false }
    }
  }
}

extension CheckpointFile {
  fileprivate func isReadable() throws(CommitLogError) -> Bool {
    do throws(CommitLogError) {
      return try read() != nil
    } catch {
      guard error.isDamage else { throw error }
      return false
    }
  }
}
