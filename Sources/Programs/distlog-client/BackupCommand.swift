import JSON
import LogAPI
import ArgumentParser
import ClientProgram
import CommitLog
import DistlogClient
import Glibc

struct BackupCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "backup",
    abstract: "Back up all logs to a file.",
    discussion: """
        distlog-client backup orders.backup
        distlog-client backup - | ssh vault 'cat > orders.backup'
      """,
    subcommands: [BackupWriteCommand.self, BackupInspectCommand.self],
    defaultSubcommand: BackupWriteCommand.self)
}

struct BackupWriteCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "write", abstract: "Write the backup (the default).",
    discussion: """
        distlog-client backup orders.backup
        distlog-client backup - | ssh vault 'cat > orders.backup'

      The backup has all records that were acknowledged before it began, and producers can keep writing. The file appears under its name only when it is complete, verified and \
      on disk. A backup to standard output is not verified: check it with `backup inspect`. Needs permission to `backup`.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The file to write; - is standard output.")
  var file: String

  @Flag(
    help:
      "Take what one server has, also without a leader. The newest records may be missing, and after damage the settings and cursors."
  )
  var local = false

  @Flag(help: "Replace the file if it exists.")
  var force = false

  func validate() throws {
    guard ["check", "list", "restore", "show", "verify"].contains(file) else { return }
    throw ValidationError(
      "There is no `backup \(file)`. `backup inspect FILE` verifies a backup, `distlogd restore FILE` restores it; write ./\(file) for a file of this name."
    )
  }

  func run(_ context: VerbContext) async throws {
    if file == "-" { return try await stream(context) }
    if !force, access(file, F_OK) == 0 {
      throw ProgramFailure.io(
        "\(file) already exists",
        hint: "choose another file, or use --force")
    }
    let draft = file + ".part"
    let output = open(draft, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
    guard output >= 0 else {
      throw ProgramFailure.io("\(draft) cannot be created", errno: errno)
    }
    var isDone = false
    defer {
      close(output)
      if !isDone { unlink(draft) }
    }
    try await receive(context) { piece in
      do {
        try piece.withUnsafeBytes { try OutputSink(descriptor: output).write($0) }
      } catch OutputSink.Failure.io(let code) {
        throw ProgramFailure.io("\(draft) cannot be written", errno: code)
      }
    }
    let report: BackupReport = try BackupInspectCommand.inspect(draft)
    guard fsync(output) == 0 else {
      throw ProgramFailure.io("\(draft) cannot be synced", errno: errno)
    }
    guard rename(draft, file) == 0 else {
      throw ProgramFailure.io("\(file) cannot be created", errno: errno)
    }
    isDone = true
    try Self.syncFolder(of: file)
    try report.show(context)
  }

  @MainActor
  private func stream(_ context: VerbContext) async throws {
    guard !context.output.isTerminal else {
      throw ProgramFailure.usage(
        "a backup is binary data and is not printed to a terminal",
        hint: "name a file, or pipe the output to another program")
    }
    do {
      try await receive(context) { piece in
        try piece.withUnsafeBytes { try context.output.write($0) }
      }
    } catch OutputSink.Failure.readerGone {
      throw ProgramFailure.io("the output was closed, so the backup is incomplete")
    }
  }

  @MainActor
  private func receive(
    _ context: VerbContext, _ sink: (_ piece: [UInt8]) throws -> Void
  ) async throws {
    try await context.client().backup(
      isLocal: local, progress: { context.notes.progress(bytes: $0, of: $1) }, sink)
  }

  private static func syncFolder(of file: String) throws(ProgramFailure) {
    let end = file.lastIndex(of: "/")
    let folder = end.map { $0 == file.startIndex ? "/" : String(file[..<$0]) } ?? "."
    let descriptor = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
    guard descriptor >= 0 else { throw .io("\(folder) cannot be opened", errno: errno) }
    defer { close(descriptor) }
    guard fsync(descriptor) == 0 else { throw .io("\(folder) cannot be synced", errno: errno) }
  }
}

struct BackupInspectCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "inspect", abstract: "Verify a backup file and show its offsets and size.",
    discussion: "  distlog-client backup inspect orders.backup")

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The backup file; - is standard input.")
  var file: String

  func run(_ context: VerbContext) async throws {
    let report: BackupReport = try Self.inspect(file)
    try report.show(context)
  }

  static func inspect(_ file: String) throws(ProgramFailure) -> BackupReport {
    let input = file == "-" ? dup(STDIN_FILENO) : open(file, O_RDONLY | O_CLOEXEC)
    guard input >= 0 else { throw .io("\(file) cannot be opened", errno: errno) }
    defer { close(input) }
    do {
      let found: (summary: BackupSummary, isLater: Bool) = try CommitLog.inspect(anyVersion: file) {
        buffer in
        while true {
          let count = read(input, buffer.baseAddress, buffer.count)
          if count >= 0 { return count }
          if errno != EINTR { throw ProgramFailure.io("\(file) cannot be read", errno: errno) }
        }
      }
      return BackupReport(summary: found.summary, isLater: found.isLater)
    } catch let error as ProgramFailure {
      throw error
    } catch {
      throw ProgramFailure(.localIO, code: .backupDamaged, "\(error)")
    }
  }
}

/// What this program could verify of a backup.
struct BackupReport {
  let summary: BackupSummary
  /// Whether a later version has written it.
  let isLater: Bool

  @MainActor
  func show(_ context: VerbContext) throws {
    var object: JSONObject = JSONObject()
    object.set("startOffset", summary.offsets.lowerBound)
    object.set("endOffset", summary.offsets.upperBound)
    if !isLater { object.set("namedRecords", summary.namedRecords) }
    object.set("batches", summary.frames)
    object.set("bytes", summary.bytes)
    object.set("clusterId", summary.clusterID)
    if isLater {
      object.set("laterVersion", true)
      context.notes.warn(
        "the backup is from a later version of distlog: it is complete and its checksums are right, "
          + "but only that version can check its records and restore it")
    }
    let records: String =
      isLater
      ? "checksums verified" : RecordsText.format(summary.offsets, named: summary.namedRecords)
    try context.show(
      json: object,
      table:
        "\(records), \(ByteCountText.format(summary.bytes)), from cluster \(summary.clusterID)\n")
  }
}
