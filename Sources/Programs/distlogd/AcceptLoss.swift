import ArgumentParser
import ClusterProtocol
import CommitLog
import Foundation
import Replication

struct AcceptLoss: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "accept-loss",
    abstract: "Let a server vote again although it may have lost acknowledged records.",
    discussion: """
        distlogd accept-loss ./distlog-data

      For the alarm LOSS_IN_DOUBT: this server lost power during a write, and another server that knows which records were \
      acknowledged will never come back. Stop this server, run the command on its data folder, and start it again. Records \
      that no remaining server has are lost permanently.

      Shows which records are at risk and asks for the cluster id. Exits 0 if the loss was accepted or there is none, 10 if \
      nothing was changed, 74 if the folder cannot be read or written.
      """)

  @Argument(help: "The data folder.")
  var folder: String
  @Option(help: "The cluster id, to confirm without a prompt.")
  var confirm: String?
  @OptionGroup(title: "For a folder with evicted records") var bucket: BucketOptions

  func run() throws {
    FolderOwner(of: folder)?.become()
    let recovery: ClusterRecovery<LinuxDisk> = Exit.orLeave { try bucket.recovery(of: folder) }
    guard let loss = recovery.loss else {
      return note("This server shows no sign of lost records; there is nothing to accept.")
    }
    note("cluster  \(recovery.clusterID)")
    note("server   \(recovery.own?.name ?? "not a member")")
    note("at risk  acknowledged records from offset \(loss.offset) on")
    try recovery.reviewBucket()
    try requireConfirmation(
      recovery.clusterID, typed: confirm, prompt: "To accept the loss, type the cluster id:")
    Exit.orLeave { () throws(CommitLogError) in
      for missed in try recovery.acceptLoss() { note("deleted  \(missed)") }
      try recovery.close()
    }
    note("Done. Start the server; it votes again.")
    noteEarlierAccess(asOf: "at the last entry that a remaining server has")
  }
}
