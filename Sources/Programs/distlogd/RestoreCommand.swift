import ArgumentParser
import ClientProgram
import CommitLog
import Foundation
import KafkaRecords
import Observability

struct RestoreCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "restore",
    abstract: "Create the data folder of one server from a backup.",
    discussion: """
        distlogd restore orders.backup --data-dir ./restored

      Restore on one server only: each restored folder is a cluster of its own. Start the other servers with empty data \
      folders and --join; they get the records from this one.

      The folder must not exist, or be empty; it may be a mount point, and have lost+found. It can be used only when \
      everything is verified and on disk; a damaged backup is rejected. Records keep their offsets. The folder gets a new \
      cluster id unless --keep-cluster-id is given.
      """)

  @Argument(help: "The backup file; - is standard input.")
  var file: String
  @Option(name: [.customLong("data-dir"), .customLong("data")], help: "The new data folder.")
  var dataDir: String?
  @Flag(name: .long, help: "Keep the old cluster id. The old cluster must never run again.")
  var keepClusterId = false
  @Flag(name: .long, help: "Create a new cluster id (the default).")
  var newClusterId = false
  @Flag(name: .long, help: "Read and verify the backup, but write nothing.")
  var dryRun = false

  func validate() throws {
    if keepClusterId, newClusterId {
      throw ValidationError("--keep-cluster-id and --new-cluster-id cannot be combined")
    }
    if dataDir == nil, !dryRun {
      throw ValidationError("--data-dir is missing: name the new data folder")
    }
  }

  func run() throws {
    let descriptor = file == "-" ? dup(STDIN_FILENO) : open(file, O_RDONLY | O_CLOEXEC)
    guard descriptor >= 0 else {
      Exit.leave(CommitLogError.io(file: file, call: "open", code: errno))
    }
    defer { close(descriptor) }
    if let dataDir, !dryRun { FolderOwner.becomeOwner(ofNew: dataDir) }
    var status = stat()
    fstat(descriptor, &status)
    let meter = Progress.meter("restore")
    var done: UInt64 = 0
    let source = { (buffer: UnsafeMutableRawBufferPointer) throws -> Int in
      let count = read(descriptor, buffer.baseAddress, buffer.count)
      guard count >= 0 else { throw CommitLogError.io(file: file, call: "read", code: errno) }
      done += UInt64(count)
      meter(done, UInt64(status.st_size))
      return count
    }
    let summary = Exit.orLeave { () throws(any Error) in
      if dryRun { return try CommitLog.inspect(file, source) }
      var options: CommitLog.Options = .withCodecs
      options.note = { LogSink.standardError.write("distlogd: \($0)\n") }
      return try CommitLog.restore(
        file, into: dataDir ?? "", options: options, keepsClusterID: keepClusterId, source)
    }
    Progress.clear()
    LogSink.standardError.flush(seconds: 1)
    print(
      "\(dryRun ? "verified" : "restored") \(RecordsText.format(summary.offsets, named: summary.namedRecords)), "
        + "\(summary.bytes) bytes, from cluster "
        + summary.clusterID)
    guard !dryRun else { return }
    note(
      "This folder is for one server. Do not restore on the others: each would be a cluster of its own. "
        + "Start them with empty data folders and --join.")
  }
}
