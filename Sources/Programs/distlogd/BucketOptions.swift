import ArgumentParser
import CommitLog
import Foundation
import KafkaRecords
import Replication
import S3
import Settings

/// The server's settings with which an offline command reaches the bucket.
struct BucketOptions: ParsableArguments {
  @Option(help: "The server's configuration file, for its bucket. (DISTLOG_CONFIG)")
  var config: String?
  @Option(help: BucketOptions.help) var bucketUrl: String?
  @Option(help: BucketOptions.help) var bucketCredentials: String?
  @Option(help: BucketOptions.help) var bucketRegion: String?
  @Option(help: BucketOptions.help) var bucketCa: String?
  @Option(help: BucketOptions.help) var bucketStyle: String?
  @Option(help: BucketOptions.help) var bucketDialect: String?
  @Option(help: BucketOptions.help) var bucketProxy: String?
  @Option(help: BucketOptions.help) var bucketInstanceRole: String?

  private static var help: ArgumentHelp { ArgumentHelp("As for `serve`.", valueName: "value") }

  private var flags: [String: String] {
    let all: [String: String?] = [
      "bucket.url": bucketUrl, "bucket.credentials": bucketCredentials,
      "bucket.region": bucketRegion,
      "bucket.ca": bucketCa, "bucket.style": bucketStyle, "bucket.dialect": bucketDialect,
      "bucket.proxy": bucketProxy, "bucket.instanceRole": bucketInstanceRole,
    ]
    return all.compactMapValues { $0 }
  }

  var hasFlags: Bool { config != nil || !flags.isEmpty }

  func values() throws(ConfigurationError) -> SettingValues {
    let environment: [String: String] = ProcessInfo.processInfo.environment
    return try SettingValues(
      flags: flags, environment: environment, file: config ?? environment["DISTLOG_CONFIG"])
  }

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
