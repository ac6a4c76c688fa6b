/// The paths of the files in a data folder. Also reads and writes the file `identity`.
package struct DataFolder {
  /// Format version of identity files that contain a feature level. Files without one have format 1.
  static let format = 2
  /// What file systems put into a new volume. A folder with nothing else counts as empty.
  package static let volumeNames: Set<String> = ["lost+found", ".snapshot", ".zfs"]
  let path: String

  package init(path: String) { self.path = path }

  var lockFile: String { path + "/lock" }
  var identityFile: String { path + "/identity" }
  /// A repair creates this before it gives up entries of a server's log. The server does not start while it exists.
  package var unfinishedRepairFile: String { path + "/unfinished-repair" }
  /// The temporary folder of a restore into an existing folder.
  var unfinishedRestore: String { path + "/unfinished-restore" }
  var logsFolder: String { path + "/logs" }

  func logFolder(_ id: UniqueID) -> String { "\(logsFolder)/\(id)" }
  static func metaFile(in logFolder: String) -> String { logFolder + "/meta" }

  /// Whether the log belongs to a cluster, where an entry on this server's disk may not be committed yet. The folder of
  /// a cluster member has a file `formation`, or its log has a file `hardstate` with term and vote.
  func isReplicated<D: Disk>(_ disk: D, logFolder: String) -> Bool {
    disk.exists(path + "/formation") || disk.exists(logFolder + "/hardstate")
  }

  /// The text of the identity file: one field per line, and a checksum over the lines before it.
  static func identityText(_ identity: LogIdentity) -> String {
    let level = identity.featureLevel
    // The level has no line of its own: with one more line, earlier versions would report the file as damaged.
    let lines = """
      distlog data folder
      format \(level == 0 ? 1 : format)
      cluster \(identity.clusterID)
      storage \(identity.storageID)
      log \(identity.logInstanceID)\(level == 0 ? "" : " level \(level)")

      """
    return lines + "crc32c \(CRC32C.checksum(Array(lines.utf8)))\n"
  }

  func readIdentity<D: Disk>(_ disk: D) throws(CommitLogError) -> LogIdentity {
    let file = try disk.open(identityFile)
    let size = try file.size()
    guard size < 4096 else { throw damaged("the identity file has \(size) bytes") }
    let text = String(decoding: try file.readBytes(Int(size), at: 0), as: UTF8.self)
    let lines = text.split(separator: "\n", omittingEmptySubsequences: false)
    guard lines.count == 7, lines[0] == "distlog data folder" else {
      throw damaged("this is not an identity file")
    }
    guard let format = Int(field("format", lines[1])) else { throw damaged("it has no format") }
    guard (1...DataFolder.format).contains(format) else {
      throw .unsupportedFormat(file: identityFile, found: format, supported: DataFolder.format)
    }
    guard let cluster = UniqueID(field("cluster", lines[2])),
      let storage = UniqueID(field("storage", lines[3])),
      let log = UniqueID(String(field("log", lines[4]).prefix(36)))
    else { throw damaged("an id is not a UUID") }
    var identity = LogIdentity(clusterID: cluster, storageID: storage, logInstanceID: log)
    if format == 2 {
      guard let level = lines[4].split(separator: " ").last.flatMap({ UInt32($0) }) else {
        throw damaged("the feature level is missing")
      }
      identity.featureLevel = level
    }
    guard text == DataFolder.identityText(identity) else {
      throw damaged("the checksum is wrong")
    }
    guard identity.featureLevel <= FeatureLevel.current else {
      throw .laterVersion(what: path, level: identity.featureLevel)
    }
    return identity
  }

  /// Writes the identity file durably, which makes the folder a valid data folder.
  func writeIdentity<D: Disk>(_ identity: LogIdentity, _ disk: D) throws(CommitLogError) {
    try writeIdentity(identity, through: try disk.create(identityFile + ".new"), disk)
  }

  /// - Parameter file: a new file, which replaces the identity file.
  func writeIdentity<D: Disk>(_ identity: LogIdentity, through file: D.File, _ disk: D)
    throws(CommitLogError)
  {
    try file.write(Array(DataFolder.identityText(identity).utf8), at: 0)
    // Keep the old file's modification time, which tells when the data folder was created.
    if disk.exists(identityFile) {
      file.setModificationTime(try disk.open(identityFile).modificationTime())
    }
    try file.sync()
    try disk.rename(file.path, to: identityFile)
    try disk.syncFolder(path)
  }

  /// Throws if the folder contains records although it has no identity file.
  func checkUnused<D: Disk>(_ disk: D) throws(CommitLogError) {
    guard disk.exists(logsFolder) else { return }
    for name in try disk.names(in: logsFolder) where UniqueID(name) != nil {
      let folder = logsFolder + "/" + name
      for file in try disk.names(in: folder) where file.hasSuffix(".store") {
        guard try disk.open(folder + "/" + file).size() <= UInt64(SegmentHeader.size) else {
          throw .notADataFolder(
            folder: path,
            why: "it holds records but its identity file is missing; "
              + CommitLogError.repairRemedy)
        }
      }
    }
  }

  private func field(_ name: String, _ line: Substring) -> String {
    line.hasPrefix(name + " ") ? String(line.dropFirst(name.count + 1)) : ""
  }

  private func damaged(_ what: String) -> CommitLogError {
    .corrupt(file: identityFile, position: 0, offset: 0, what: what)
  }
}

extension LogIdentity {
  /// Reads the identity of the data folder at `path`; nil if the folder has no identity file. Throws if the file is
  /// damaged, unreadable, or needs a later version.
  package init?<D: Disk>(ofDataFolder path: String, disk: D) throws(CommitLogError) {
    let folder = DataFolder(path: path)
    guard disk.exists(folder.identityFile) else {
      guard disk.exists(folder.unfinishedRestore) else { return nil }
      throw .notADataFolder(
        folder: path, why: "a restore is not finished; wait for it, or restore the backup again")
    }
    do throws(CommitLogError) {
      self = try folder.readIdentity(disk)
    } catch {
      throw error.advising(CommitLogError.repairRemedy)
    }
  }
}
