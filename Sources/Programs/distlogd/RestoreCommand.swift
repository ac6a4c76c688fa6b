import ArgumentParser
import ClientProgram
import CommitLog
import Foundation
import KafkaRecords
import LogAPI
import Observability

struct RestoreCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "restore",
    abstract: "Create the data folder of one server from a backup or the bucket.",
    discussion: """
        distlogd restore orders.backup --data-dir ./restored
        distlogd restore --from-bucket --config node1.yaml --list
        distlogd restore --from-bucket --config node1.yaml --at -2h
        distlogd restore --from-bucket --config node1.yaml --point 1-2-30

      Restore on one server only: each restored folder is a cluster of its own. Start the other servers with empty data \
      folders and --join; they get the records from this one.

      The folder must not exist, or be empty; it may be a mount point, and have lost+found. It can be used only when \
      everything is verified and on disk; a damaged backup is rejected. Records keep their offsets. The folder gets a new \
      cluster id unless --keep-cluster-id is given.

      --from-bucket uses the server's settings: bucket.*, and node.dataDir unless --data-dir is given. It checks that all objects \
      exist, and downloads no records; only --dry-run reads them. In a dispute between copies of a cluster, it exits with 12 \
      unless --point names a restore point. It also exits with 12 if the point has records that were erased later, \
      unless you add --allow-erased-records. The new cluster only reads the bucket until `distlog-client bucket take-over --yes`.
      """)

  @Argument(help: "The backup file; - is standard input.")
  var file: String?
  @Option(name: [.customLong("data-dir"), .customLong("data")], help: "The new data folder.")
  var dataDir: String?
  @Flag(name: .long, help: "Keep the old cluster id. The old cluster must never run again.")
  var keepClusterId = false
  @Flag(name: .long, help: "Create a new cluster id (the default).")
  var newClusterId = false
  @Flag(
    name: .long, help: "Read and verify the backup, or check the restore point, but write nothing.")
  var dryRun = false
  @Flag(help: "Restore the bucket's newest restore point.")
  var fromBucket: Bool = false
  @Option(
    parsing: .unconditional,
    help: ArgumentHelp(
      "Take the last restore point at or before this time: \(TimePoint.forms).", valueName: "time"))
  var at: String?
  @Option(
    help: ArgumentHelp(
      "Take the restore point with this name, which --list shows.", valueName: "name"))
  var point: String?
  @Option(
    help: ArgumentHelp(
      "For --from-bucket --dry-run: how much of the newest records to read, or all (default: 1GiB).",
      valueName: "size"))
  var checkBytes: String?
  @Flag(
    help:
      "Restore even if objects with records are lost. Reads of those records fail with DATA_LOSS.")
  var allowLostObjects: Bool = false
  @Flag(help: "Restore a point although it has records that were erased later. Erase them again.")
  var allowErasedRecords: Bool = false
  @Flag(help: "Only list the bucket's restore points.")
  var list: Bool = false
  @Option(name: [.short, .long], help: "For --list: table or json.")
  var output: OutputForm?
  @OptionGroup(title: "For --from-bucket") var bucket: BucketOptions

  var logOptions: CommitLog.Options {
    var options: CommitLog.Options = .withCodecs
    options.note = { LogSink.standardError.write("distlogd: \($0)\n") }
    return options
  }

  func validate() throws {
    if keepClusterId, newClusterId {
      throw ValidationError("--keep-cluster-id and --new-cluster-id cannot be combined")
    }
    guard fromBucket == (file == nil) else {
      throw ValidationError("name either a backup file or --from-bucket")
    }
    if point != nil, at != nil || list {
      throw ValidationError("--point cannot be combined with --at or --list")
    }
    if checkBytes != nil, !fromBucket || !dryRun {
      throw ValidationError("--check-bytes needs --from-bucket and --dry-run")
    }
    if checkedBytes == nil {
      throw ValidationError("--check-bytes must be a size such as 10GiB, or all")
    }
    if !fromBucket, at != nil || point != nil || list || !bucket.flags.isEmpty {
      throw ValidationError("--at, --point, --list, --config and --bucket-* need --from-bucket")
    }
    if allowLostObjects || allowErasedRecords, !fromBucket {
      throw ValidationError("--allow-lost-objects and --allow-erased-records need --from-bucket")
    }
    if output != nil, !list { throw ValidationError("--output needs --list") }
    if let at, TimePoint.parse(at) == nil {
      throw ValidationError(
        "--at \(at): " + (TimePoint.ambiguity(of: at) ?? "a time is \(TimePoint.forms)"))
    }
    if dataDir == nil, !dryRun, !fromBucket {
      throw ValidationError("--data-dir is missing: name the new data folder")
    }
  }

  func run() throws {
    if let file { restore(file) } else { Exit.orLeave(restoreFromBucket) }
    guard !dryRun, !list else { return }
    note(
      "This folder is for one server. Do not restore on the others: each would be a cluster of its own. "
        + "Start them with empty data folders, and with this server's address in join.seeds (--join)."
    )
    noteEarlierAccess(asOf: "then")
    if !fromBucket { note("Records that were erased after the backup are back: erase them again.") }
  }

  private func restore(_ file: String) {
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
      return try CommitLog.restore(
        file, into: dataDir ?? "", options: logOptions, keepsClusterID: keepClusterId, source)
    }
    Progress.clear()
    LogSink.standardError.flush(seconds: 1)
    print(
      "\(dryRun ? "verified" : "restored") \(RecordsText.format(summary.offsets, named: summary.namedRecords)), "
        + "\(summary.bytes) bytes, from cluster "
        + summary.clusterID)
  }
}
