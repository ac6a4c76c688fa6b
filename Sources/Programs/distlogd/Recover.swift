import ArgumentParser
import ClientProgram
import ClusterProtocol
import CommitLog
import Foundation
import KafkaRecords
import Maintenance
import Replication
import Raft

struct Recover: ParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Make this server a new cluster, after a majority is permanently lost.",
    discussion: """
        distlogd recover ./distlog-data

      Use this only if a majority of the servers can never be started again, or if `verify --repair` asks for it. Run it on each server that is left: it \
      changes nothing before you type the cluster id. Type the id only on the server whose last entry has the highest term; \
      if several have it, on the one with the highest index.

      Records that only the lost servers had are gone, even if they were acknowledged. So are changes of users and rules. The new cluster has a new id, so servers \
      of the old cluster cannot interfere. To add them, move their data folders aside, start them, and run \
      `distlog-client cluster add`. Keep those folders until you have checked the records of each log.

      Stop the server first. Verifies the folder, shows what the server has, and asks for the cluster id. Exits 0 if the cluster was recovered, 10 if \
      nothing was changed, 74 if the folder cannot be read or written.
      """)

  @Argument(help: "The data folder.")
  var folder: String
  @Option(help: "The cluster id, to confirm without a prompt.")
  var confirm: String?
  @Flag(help: "Continue although old records are missing or damaged on this server.")
  var acceptDamage = false
  @OptionGroup(title: "For a folder with evicted records") var bucket: BucketOptions

  func run() throws {
    OpenFiles.raiseLimit()
    FolderOwner(of: folder)?.become()
    let damage = Exit.orLeave { () throws(CommitLogError) in
      try CommitLog.inspect(
        folder: folder, options: .withCodecs, progress: Progress.meter("verify"))
    }.findings.filter(\.isDamage)
    Progress.clear()
    let recovery: ClusterRecovery<LinuxDisk> = Exit.orLeave { try bucket.recovery(of: folder) }
    let names = recovery.members.map(\.name).joined(separator: ", ")
    note("cluster  \(recovery.clusterID)")
    note("server   \(recovery.own?.name ?? "not a member")")
    note("members  \(names)")
    note(
      "records  in default: \(RecordsText.format(recovery.offsets)); known to be committed: all before offset \(recovery.committedEnd)"
    )
    let last = recovery.lastEntry
    note("last entry  term \(last.term), index \(last.index)")
    for finding in damage { note("damaged  \(finding.file): \(finding.what)") }
    guard recovery.isNeeded else {
      note("This server is already the only member; there is nothing to recover.")
      return
    }
    try recovery.reviewBucket()
    for missed in Exit.orLeave(recovery.missedDeletions) { note("deleted  \(missed)") }
    guard damage.isEmpty || acceptDamage else {
      note(
        """
        Another server may have the records that are missing or damaged here. Start all servers that are left: they repair \
        each other without a majority. Then stop them, and run this command again. If no server has the records, add --accept-damage.
        """)
      throw ExitCode(10)
    }
    let old = recovery.clusterID
    try requireConfirmation(
      old, typed: confirm,
      prompt:
        "Records that only the lost servers had will be gone. To continue, type the cluster id:")
    let new = Exit.orLeave { () throws(CommitLogError) -> String in
      let new = try recovery.run()
      try recovery.close()
      return new
    }
    note("Cluster \(old) is now cluster \(new), with this server as the only member.")
    note(
      "Start this server. Move the data folders of the others aside, start them, and add them again."
    )
    noteEarlierAccess(asOf: "at this server's last entry")
  }
}
