import ArgumentParser
import ClientProgram
import CommitLog
import Foundation
import Indexing
import JSON
import KafkaRecords
import Maintenance
import Replication

/// Checks every byte of a data folder whose server is stopped, and repairs the folder if asked to.
struct Verify: ParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Check a data folder for damage. Stop the server first.",
    discussion: """
        distlogd verify ./distlog-data
        distlogd verify ./distlog-data --repair

      Lists each fault with file, byte position and offset, and what --repair would do. A server of a cluster needs no \
      --repair: when it starts, it gets damaged records from the others. --repair asks for the log id first, and moves \
      removed data to the folder saved-<time> in the data folder.

      Exits 0 if there are no faults or --repair has made the folder ready for use, otherwise 10, also if `recover` must follow; 74 if the folder cannot \
      be read.
      """)

  @Argument(help: "The data folder.")
  var folder: String
  @Flag(help: "Repair the faults, after confirmation.")
  var repair = false
  @Option(help: "The log id, to confirm without a prompt.")
  var confirm: String?
  @Flag(help: "Repair a server that may have had other members. Stop them all first.")
  var force = false
  @Option(name: [.short, .long], help: "table or json.")
  var output = OutputForm.table
  @OptionGroup(title: "For a folder with evicted records") var bucket: BucketOptions

  func validate() throws {
    if force, !repair { throw ValidationError("--force needs --repair") }
  }

  func run() throws {
    OpenFiles.raiseLimit()
    if repair { FolderOwner(of: folder)?.become() }
    let inspection = Exit.orLeave { () throws(CommitLogError) in
      try inspect(progress: Progress.meter("verify"))
    }
    Progress.clear()
    Exit.write(
      (output == .json ? InspectionText.json(inspection) : InspectionText.table(inspection)) + "\n")
    if inspection.isSound { return }
    guard repair else { throw ExitCode(10) }
    try repair(inspection)
  }

  private func inspect(
    progress: @escaping (UInt64, UInt64) -> Void
  ) throws(CommitLogError) -> Inspection {
    var inspection = try CommitLog.inspect(
      folder: folder, options: .withCodecs, progress: progress)
    try checkServerFiles(&inspection)
    return inspection
  }

  private func checkServerFiles(_ inspection: inout Inspection) throws(CommitLogError) {
    try inspection.checkOldestCheckpoint(in: folder)
    try inspection.checkIndexes(in: folder, on: LinuxDisk(readOnly: true))
  }

  private func repair(_ inspection: Inspection) throws {
    guard let id = inspection.identity?.logInstanceID.description else { throw ExitCode(10) }
    if let refusal = Exit.orLeave({ () throws(CommitLogError) in try refusal(inspection) }) {
      note("Nothing was changed, because \(refusal)")
      throw ExitCode(10)
    }
    if inspection.findings.contains(where: { $0.remedy == .leave }) {
      note("Damaged records stay in the folder; reads of them fail with DATA_LOSS.")
    }
    try requireConfirmation(id, typed: confirm, prompt: "To continue, type the log id, \(id):")
    // UTC, such as 20260131T120000Z.
    let time = Date().formatted(.iso8601.dateSeparator(.omitted).timeSeparator(.omitted))
    let done = Exit.orLeave { () throws(CommitLogError) in
      try CommitLog.repair(
        folder: folder, inspection, saved: "\(folder)/saved-\(time)", options: .withCodecs,
        ownChecks: checkServerFiles)
    }
    for sentence in done { note(sentence) }
    guard Exit.orLeave(finishRepair) else {
      note(
        """
        The server cannot start yet. If other members have a leader, move this data folder aside and replace the server. \
        Otherwise run `distlogd recover` on each member that is left, and confirm it on only one; its \
        --help says on which. On this server: `distlogd recover \(folder)`.
        """)
      throw ExitCode(10)
    }
    let after = Exit.orLeave { () throws(CommitLogError) in try inspect { _, _ in } }
    let left = after.findings.filter { $0.remedy != .leave && $0.remedy != .useLaterCheckpoint }
    note(
      left.isEmpty
        ? "The folder is ready for use. It holds \(RecordsText.format(after.offsets, named: after.namedRecords))."
        : "Faults that remain: \(left.count).")
    if !left.isEmpty { throw ExitCode(10) }
  }

  /// Why the folder must stay as it is; nil if it may be repaired.
  private func refusal(_ inspection: Inspection) throws(CommitLogError) -> String? {
    guard !inspection.cutsEviction else {
      return """
        records were evicted by an entry after the damage, so the log cannot end there. In a cluster, start this server: it gets \
        the records from the others. Otherwise save the newest records with `distlogd dump`, and run `distlogd restore --from-bucket`.
        """
    }
    guard !inspection.cutsOldestCheckpoint(in: folder) else {
      return """
        a full disk has left no checkpoint from before the damage, so the log cannot end there. In a cluster, start this server: \
        it gets the records from the others. Otherwise save the readable records with `distlogd dump`, and restore a backup.
        """
    }
    let cluster = ClusterFolder(folder)
    guard inspection.mayLoseReplicatedEntries || cluster.hasUnfinishedRepair else { return nil }
    guard try cluster.file.read() != nil else {
      return
        "the file formation is missing, and the server cannot start without it: \(CommitLogError.remedy)."
    }
    guard inspection.mayLoseReplicatedEntries, !cluster.wasAlwaysOnlyMember, !force else {
      return nil
    }
    return """
      this server may have had other members. If it loses the entries that added them, it leads a second cluster beside theirs. \
      Take the first way that works:
      1. Start all other members that are left, even without a majority. Start this server with --join and their addresses: \
      it gets damaged records from them, but not a lost meta file. If it is repaired but no leader follows, see `distlogd recover --help`.
      2. If the others have a leader without this server, move its data folder aside and replace the server.
      3. Stop all members, and copy their data folders: this way can lose acknowledged records. Repeat this command with \
      --force. Then choose one of the members that are left, this one and learners included, as `distlogd recover --help` says.
      A server that was always alone needs step 3 if its log is from before 0.13 or from the library, which do not record that.
      """
  }

  /// - Returns: false if only `distlogd recover` can finish the repair.
  private func finishRepair() throws -> Bool {
    let cluster = ClusterFolder(folder)
    guard cluster.hasUnfinishedRepair else { return true }
    // `refusal` has made sure that the file exists.
    if let phase = try cluster.file.read()?.phase, phase != .member {
      // The server has never taken part in a cluster with this log.
      try cluster.noteRepairFinished()
      return true
    }
    let recovery: ClusterRecovery<LinuxDisk> = try bucket.recovery(of: folder)
    let needsRecovery = recovery.isNeeded
    if !needsRecovery {
      for missed in try recovery.finishRepair() { note("\(missed)") }
      try recovery.reviewBucket()
      noteEarlierAccess(asOf: "at the last entry that is left")
    }
    try recovery.close()
    return !needsRecovery
  }
}

enum OutputForm: String, ExpressibleByArgument, CaseIterable {
  case table
  case json
}

enum InspectionText {
  static func evicted(through last: UInt64) -> String {
    "the records of entries 1-\(last) are only in the bucket; `distlog-client bucket verify` checks them"
  }

  static func table(_ inspection: Inspection) -> String {
    var table = Table([
      ("SEGMENT", .left), ("OFFSETS", .left), ("FRAMES", .right), ("BYTES", .right),
    ])
    for segment in inspection.segments {
      table.add([
        segment.name, RecordsText.offsets(segment.offsets),
        "\(segment.frames)", "\(segment.bytes)",
      ])
    }
    var text = table.text
    for finding in inspection.findings {
      text +=
        "\n\(finding.file), byte \(finding.position), offset \(finding.offset): \(finding.what)\n"
      text += "  \(remedy(finding.remedy))\n"
    }
    if inspection.lastEvicted > 0 {
      text += "\nskipped: \(evicted(through: inspection.lastEvicted))\n"
    }
    let count = inspection.findings.count
    let verdict = count == 0 ? "sound" : count == 1 ? "1 fault" : "\(count) faults"
    return text + "\n\(RecordsText.format(inspection.offsets, named: inspection.namedRecords)), "
      + (inspection.wasClosed ? "closed properly" : "not closed properly") + ": \(verdict)"
  }

  static func json(_ inspection: Inspection) -> String {
    var object = JSONObject()
    object.set("sound", inspection.isSound)
    object.set("closed", inspection.wasClosed)
    object.set("startOffset", inspection.offsets.lowerBound)
    object.set("endOffset", inspection.offsets.upperBound)
    object.set("namedRecords", inspection.namedRecords)
    object.set("evictedIndex", inspection.lastEvicted)
    object.set("logId", inspection.identity?.logInstanceID.description ?? "")
    object.set(
      "segments",
      inspection.segments.map { segment in
        var one = JSONObject()
        one.set("name", segment.name)
        one.set("startOffset", segment.offsets.lowerBound)
        one.set("endOffset", segment.offsets.upperBound)
        one.set("frames", segment.frames)
        one.set("bytes", segment.bytes)
        return one
      })
    object.set(
      "findings",
      inspection.findings.map { finding in
        var one = JSONObject()
        one.set("file", finding.file)
        one.set("position", finding.position)
        one.set("offset", finding.offset)
        one.set("what", finding.what)
        one.set("remedy", remedy(finding.remedy))
        one.set("damage", finding.isDamage)
        return one
      })
    return object.text
  }

  private static func remedy(_ remedy: Finding.Remedy) -> String {
    switch remedy {
    case .rebuildHeader: "no records are lost: --repair or the next start rebuilds the header"
    case .rebuildIndex: "no records are lost: --repair or the next start rebuilds the index"
    case .removeDerived:
      "no records are lost: the server rebuilds this file when it meets the damage, or after --repair has removed it"
    case .cutTornTail:
      "an incomplete write, never acknowledged: --repair or the next start removes it"
    case .cutExtraBytes: "no records are lost: --repair moves these bytes to saved-<time>"
    case .moveAside: "an unexpected file: --repair moves it to saved-<time>"
    case .cutLog(_, let offset):
      "in a cluster, start this server: it gets the records from the others. Otherwise restore a backup, if there is one. "
        + "--repair ends all logs here (the log \"default\" before offset \(offset)), drops newer logs, and moves the rest to saved-<time>"
    case .leave:
      "reads of these records fail with DATA_LOSS, all others work; --repair does not change them"
    case .remake: "--repair rebuilds this file from the segments"
    case .finishRepair: "no more records are lost: --repair finishes it, or says how to"
    case .useLaterCheckpoint:
      "no records are lost: the server and its backups use a later checkpoint. --repair changes nothing; the fault ends when "
        + "the oldest segment is removed, the server is replaced, or its backup is restored"
    case .fetchState:
      "in a cluster, start this server with --join: it gets the state from the others. Otherwise restore a backup"
    case .none: "cannot be repaired: restore from a backup"
    }
  }
}
