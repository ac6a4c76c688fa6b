import ArgumentParser
import ClientProgram
import CommitLog
import Foundation
import JSON
import LogGroup
import Raft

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

      Exits 0 if there are no faults or --repair has made the folder ready for use, otherwise 10; 74 if the folder cannot \
      be read.
      """)

  @Argument(help: "The data folder.")
  var folder: String
  @Flag(help: "Repair the faults, after confirmation.")
  var repair = false
  @Option(help: "The log id, to confirm without a prompt.")
  var confirm: String?
  @Option(name: [.short, .long], help: "table or json.")
  var output = OutputForm.table

  func run() throws {
    OpenFiles.raiseLimit()
    if repair { FolderOwner(of: folder)?.become() }
    let inspection = Exit.orLeave { () throws(CommitLogError) in
      try CommitLog.inspect(folder: folder, progress: Progress.meter("verify"))
    }
    Progress.clear()
    Exit.write(
      (output == .json ? InspectionText.json(inspection) : InspectionText.table(inspection)) + "\n")
    guard !inspection.isSound else {
      // An earlier repair may have been interrupted before its last step.
      guard repair, inspection.hasPacks, let id = inspection.identity?.logInstanceID else { return }
      try requireConfirmation(
        "\(id)", typed: confirm, prompt: "To continue, type the log id, \(id):")
      return repeatDeletions(inspection)
    }
    guard repair else { throw ExitCode(10) }
    try repair(inspection)
  }

  /// Entries that were cut off may have deleted records that the packs lack.
  private func repeatDeletions(_ inspection: Inspection) {
    guard inspection.hasPacks else { return }
    Exit.orLeave { () throws(CommitLogError) in
      let recovery = try ClusterRecovery(folder, disk: LinuxDisk(), options: CommitLog.Options())
      for missed in try recovery.repeatDeletions() { note("\(missed)") }
      try recovery.close()
    }
  }

  /// Whether this server was the only initial member, and its latest checkpoint names other members.
  private func hasGrown(log: String) -> Bool {
    let cluster = ClusterFolder(folder, disk: LinuxDisk(), options: CommitLog.Options())
    let initial = (try? BootstrapFile(in: folder, disk: LinuxDisk()).read())?.initialCluster?
      .members
    return initial?.count == 1 && cluster.membersFromCheckpoint(of: log).count > 1
  }

  private func repair(_ inspection: Inspection) throws {
    guard let id = inspection.identity?.logInstanceID.description else { throw ExitCode(10) }
    guard !inspection.hasCut || !hasGrown(log: id) else {
      note(
        """
        Nothing was changed. This server began alone: without the entries that added the others, it would lead a second cluster. \
        Start it without --repair, so that it gets the damaged records from them, or replace it.
        """)
      throw ExitCode(10)
    }
    if inspection.findings.contains(where: { $0.remedy == .leave }) {
      note("Damaged records stay in the folder; reads of them fail with DATA_LOSS.")
    }
    try requireConfirmation(id, typed: confirm, prompt: "To continue, type the log id, \(id):")
    // UTC, such as 20260131T120000Z.
    let time = Date().formatted(.iso8601.dateSeparator(.omitted).timeSeparator(.omitted))
    let done = Exit.orLeave { () throws(CommitLogError) in
      try CommitLog.repair(folder: folder, inspection, saved: "\(folder)/saved-\(time)")
    }
    for sentence in done { note(sentence) }
    if inspection.hasCut { repeatDeletions(inspection) }
    let after = Exit.orLeave { () throws(CommitLogError) in try CommitLog.inspect(folder: folder) }
    let left = after.findings.filter { $0.remedy != .leave }
    note(
      left.isEmpty
        ? "The folder is ready for use. It holds \(RecordsText.format(after.offsets))."
        : "Faults that remain: \(left.count).")
    if !left.isEmpty { throw ExitCode(10) }
  }
}

extension Inspection {
  fileprivate var hasPacks: Bool { segments.contains { $0.name.hasSuffix(".pack") } }
}

enum OutputForm: String, ExpressibleByArgument, CaseIterable {
  case table
  case json
}

enum InspectionText {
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
    case .cutTornTail:
      "an incomplete write, never acknowledged: --repair or the next start removes it"
    case .cutExtraBytes: "no records are lost: --repair moves these bytes to saved-<time>"
    case .moveAside: "an unexpected file: --repair moves it to saved-<time>"
    case .cutLog(_, let offset):
      "--repair ends the log before offset \(offset) and moves the rest to saved-<time>; restore from a backup if there is one"
    case .leave:
      "reads of these records fail with DATA_LOSS, all others work; --repair does not change them"
    case .remake: "--repair rebuilds this file from the segments"
    case .none: "cannot be repaired: restore from a backup"
    }
  }
}
