import Agent
import ArgumentParser
import ClientProgram
import CommitLog
import Foundation
import Maintenance
import Replication
import S3
import Settings

/// Checks whether `serve` would start, and prints the effective settings.
struct Check: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Check the settings, certificates and access rules.",
    discussion: """
        distlogd check --config node1.yaml

      Prints every setting and where it comes from. Also checks the addresses to listen on, and the data folder except for its records. \
      Exits 0 if `serve` would start with these settings, otherwise with the exit code of `serve`: 78, 74 or 69. The server may be running, so a port in use is only a warning. \
      Exits 78, too, if the servers in join.seeds could not connect to one with this certificate. \
      With bucket.url, tries each kind of request: exits 78 if the store refuses one, and 69 if it does not answer. \
      Exits 74 if the newest restore point cannot be used.
      """)

  /// How much of a restore point's records is read.
  private static let checkedBytes: UInt64 = 64 << 20

  @OptionGroup var options: ServerOptions
  // The Helm chart sets the variable: earlier versions would refuse the flag.
  @Flag(help: "Make no request to the bucket. (DISTLOG_CHECK_SKIP_BUCKET=1)")
  var skipBucket: Bool = false

  func run() async throws {
    let values = Exit.orLeave { try options.values() }
    let width = Setting.all.map(\.key.count).max() ?? 0
    let lines: [String] = Setting.all.map { setting in
      let value = values[setting.key]
      let padded = setting.key.padding(toLength: width, withPad: " ", startingAt: 0)
      return "\(padded)  \(value.text.isEmpty ? "-" : value.text)  (\(value.origin))"
    }
    say(lines.joined(separator: "\n"))
    do {
      let configuration = try AgentConfiguration(values)
      for warning in configuration.warnings { warn(warning) }
      try await Agent.check(configuration, warn: warn)
      if let bucket: BucketConfiguration = configuration.bucket {
        if !skipBucket, ProcessInfo.processInfo.environment["DISTLOG_CHECK_SKIP_BUCKET"] != "1" {
          try check(bucket.openStore(), folder: configuration.dataFolder)
        } else if !values["bucket.credentials"].text.isEmpty {
          // Other keys depend on where the server runs.
          _ = try bucket.openStore()
        }
      }
    } catch {
      Exit.leave(error)
    }
    say("ok")
  }

  private func check(_ store: S3Store, folder: String) throws {
    signal(SIGPIPE, SIG_IGN)
    say("the bucket's key is the one \(store.keyOrigin)")
    for warning in store.warnings { warn(warning) }
    for warning in try store.check(owners: BucketOwners.prefix) { warn(warning) }
    let choices: RestoreChoices = try RestoreChoices(in: store)
    guard let newest = choices.points.last else { return try checkWithoutRestorePoint(folder) }
    if !choices.disputed.isEmpty {
      warn("the bucket's prefix is disputed: see `distlog-client bucket status`")
    }
    for marker in choices.disputed.isEmpty ? [newest] : choices.disputed {
      _ = try RestorePoint.checked(
        marker, in: store, allowsLostPacks: false, reading: Self.checkedBytes,
        hint:
          "a running leader rewrites what its servers still have: see `distlog-client bucket status`"
      )
      say("the bucket has the restore point \(marker.text)")
    }
  }

  private func checkWithoutRestorePoint(_ folder: String) throws(ProgramFailure) {
    let data = ClusterFolder<LinuxDisk>(folder)
    guard !data.hasEvictedRecords else {
      throw ProgramFailure(
        .localIO, code: .noRestorePoint,
        "the bucket has no restore point, although \(folder) has evicted records",
        hint: "check bucket.url, and see `distlog-client bucket status`")
    }
    say("the bucket has no restore point, so nothing can be restored from it yet")
  }

  /// `print` would fill a buffer, which a pipe gets in parts, between the warnings.
  private func say(_ line: String) { Exit.write(line + "\n") }

  private func warn(_ warning: String) {
    try? FileHandle.standardError.write(contentsOf: Data("warning: \(warning)\n".utf8))
  }
}
