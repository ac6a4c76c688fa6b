import CommitLog
import Foundation
import Joining
import Replication
import Ports
import Settings

/// Finds what keeps a server from opening its data folder. Takes no lock and changes nothing, because the server may be
/// running. Reads no records: `distlogd verify` does that.
enum StoredLogCheck {
  static func run(_ configuration: AgentConfiguration) throws {
    do { try check(configuration) } catch { throw configuration.explained(error) }
  }

  private static func check(_ configuration: AgentConfiguration) throws {
    try configuration.checkDataFolder()
    let (path, disk) = (configuration.dataFolder, LinuxDisk())
    guard disk.exists(path) else { return try checkCreatable(path) }
    let folder = ClusterFolder<LinuxDisk>(path)
    guard !folder.hasUnfinishedRepair else {
      throw CommitLogError.notADataFolder(
        folder: path,
        why: "a repair is not finished; `distlogd verify --repair` finishes it, or says how to")
    }
    _ = try folder.file.read()
    try checkWritable([path + "/lock"], configuration)
    guard let identity = try LogIdentity(ofDataFolder: path, disk: disk) else { return }
    let log: String = "\(path)/logs/\(identity.logInstanceID)"
    let stores: [String] = try disk.names(in: log).filter { $0.hasSuffix(".store") }
    try checkWritable((["", "meta", "hardstate"] + stores).map { "\(log)/\($0)" }, configuration)
    guard configuration.bucket != nil || !folder.hasEvictedRecords else {
      throw ConfigurationError(
        "bucket.url is not set, but old records of \(path) are only in a bucket: set it")
    }
    _ = try ConnectionLimits(configuration, segments: stores.count)
  }

  /// The nearest part of the path that exists must be a folder, not a file or a broken link.
  private static func checkCreatable(_ path: String) throws(CommitLogError) {
    var (part, status) = (URL(fileURLWithPath: path), stat())
    while lstat(part.path, &status) != 0, part.path != "/" { part.deleteLastPathComponent() }
    guard stat(part.path, &status) == 0, status.st_mode & S_IFMT == S_IFDIR else {
      throw .notADataFolder(folder: path, why: "\(part.path) is a file or a broken link")
    }
  }

  private static func checkWritable(_ files: [String], _ configuration: AgentConfiguration)
    throws(CommitLogError)
  {
    for file in files where access(file, R_OK | W_OK) != 0 && errno != ENOENT {
      throw .notADataFolder(
        folder: configuration.dataFolder,
        why: "\(file) is not writable for this user\(configuration.ownerAdvice(for: file))")
    }
  }
}
