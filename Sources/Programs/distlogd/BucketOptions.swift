import ArgumentParser
import CommitLog
import KafkaRecords
import Replication
import S3
import Settings

/// The server's settings with which an offline command reaches the bucket.
struct BucketOptions: SettingOptions {
  var flags = SettingFlags(
    Setting.all.filter(\.isOffline),
    configHelp: "The server's configuration file, for its bucket. (DISTLOG_CONFIG)"
  ) { _ in "As for `serve`." }

  /// Opens a member's folder. Reads the settings only if it has evicted records.
  func recovery(of folder: String) throws -> ClusterRecovery<LinuxDisk> {
    var options: CommitLog.Options = .withCodecs
    let local: ClusterRecovery<LinuxDisk> = try ClusterRecovery(
      folder, disk: LinuxDisk(), options: options)
    guard local.lastEvicted > 0, let bucket = try BucketConfiguration(values()) else {
      return local
    }
    try local.close()
    options.store = try bucket.openStore()
    return try ClusterRecovery(folder, disk: LinuxDisk(), options: options)
  }
}

extension ClusterRecovery {
  /// Tells the operator what the bucket means for a new history, or exits with code 10 if it prevents one.
  func reviewBucket() throws {
    if let refusal {
      note("Nothing was changed, because \(refusal).")
      throw ArgumentParser.ExitCode(10)
    }
    if lastEvicted > 0 { note("evicted  " + InspectionText.evicted(through: lastEvicted)) }
    if hasBucket { note("bucket   uploads will wait for `distlog-client bucket take-over --yes`") }
  }
}
