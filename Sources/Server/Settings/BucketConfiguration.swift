internal import Foundation
internal import ReplicaRunner
internal import LogAPI
package import Maintenance
import Replication
package import S3

/// The settings `bucket.*`, parsed and validated.
package struct BucketConfiguration: Sendable {
  private enum Dialect: String, CaseIterable {
    case auto, aws, google
  }

  /// How much history stays on the local disk; nil for all.
  package var localBytes: DiskMark?
  /// Time between restore points.
  package var interval: Duration
  /// How long a replaced restore point stays.
  package var keep: Duration
  /// How much a server may download to check objects.
  package var checkedBytesPerDay: UInt64
  let options: S3Options

  package var url: String { options.address.url }

  /// Nil without `bucket.url`.
  package init?(_ values: SettingValues) throws(ConfigurationError) {
    let read = SettingReader(values: values)
    let parsed: Self? = try read.collecting { () throws(ConfigurationError) in
      try Self(reading: read)
    }
    guard let parsed else { return nil }
    self = parsed
  }

  init?(reading read: SettingReader) throws(ConfigurationError) {
    guard !read.isOff("bucket.url") else {
      guard read.trimmed("bucket.url").isEmpty else { return nil }
      for setting in Setting.all where setting.key.hasPrefix("bucket.") && !read.isOff(setting.key)
      {
        guard read.trimmed(setting.key) != setting.standard else { continue }
        read.refuse(setting.key, "needs bucket.url; to run without a bucket, set that to off")
      }
      return nil
    }
    options = try Self.parseOptions(read)
    localBytes =
      ["", "all"].contains(read.trimmed("bucket.localBytes").lowercased())
      ? nil
      : try read.mark("bucket.localBytes", DiskMark(share: 1, maxBytes: .max), maxPercent: 100)
    interval = try read.duration("bucket.interval", .milliseconds(100))
    keep = try read.age("bucket.keep")
    checkedBytesPerDay = UInt64(try read.size("bucket.checkRate", 0...Int.max))
  }

  /// Finds the source of the key. Makes no request.
  package func openStore() throws(ConfigurationError) -> S3Store {
    if let authority: String = options.authority, access(authority, R_OK) != 0 {
      throw ConfigurationError("bucket.ca: \(authority) does not exist or cannot be read")
    }
    do {
      return try S3Store(options)
    } catch {
      throw ConfigurationError(
        options.credentials.map { "bucket.credentials: \($0) \(error)" }
          ?? "bucket.credentials is not set, and \(error)")
    }
  }

  private static func parseOptions(_ read: SettingReader) throws(ConfigurationError) -> S3Options {
    var options = S3Options(try parseAddress(read), region: read.trimmed("bucket.region"))
    try read.check(
      "bucket.region", options.region.wholeMatch(of: /[A-Za-z0-9_.-]+/) != nil,
      "must be a name such as eu-west-1")
    options.authority = read.optionalText("bucket.ca")
    options.credentials = read.optionalText("bucket.credentials")
    try read.check(
      "bucket.credentials", options.credentials != Setting.hidden,
      "must name an existing file with the lines aws_access_key_id = ... and aws_secret_access_key = ..."
    )
    options.variables = read.values.awsVariables
    options.usesInstanceRole = try read.isOn("bucket.instanceRole")
    if options.usesInstanceRole, options.credentials != nil {
      read.refuse("bucket.instanceRole", "set only one of this and bucket.credentials")
    }
    switch try read.choice("bucket.dialect", Dialect.self) {
    case .auto: break
    case .aws: options.dialect = .aws
    case .google: options.dialect = .google
    }
    try read.check(
      "bucket.proxy", read.trimmed("bucket.proxy") != Setting.hidden,
      "must have neither @ nor ?; a proxy that needs a password is not supported")
    if let (address, usesTLS) = try read.optionalURL("bucket.proxy") {
      options.proxy = (usesTLS ? "https://" : "http://") + address.description
    }
    try read.check(
      "bucket.ca",
      options.authority == nil || options.address.usesTLS
        || options.proxy?.hasPrefix("https:") == true,
      "has no effect, because bucket.url begins with http://, not https://")
    return options
  }

  private static func parseAddress(_ read: SettingReader) throws(ConfigurationError) -> S3Address {
    let text: String = read.trimmed("bucket.url")
    try read.check(
      "bucket.url", text != Setting.hidden,
      "must have neither @ nor ?; the key belongs in the file of bucket.credentials")
    let style: S3Address.Style = try read.choice("bucket.style", S3Address.Style.self)
    do {
      let address = try S3Address(text, style: style)
      if !address.usesTLS, !Loopback.contains(address.hostName) {
        read.warn("bucket.url", "with http://, records cross the network unencrypted")
      }
      return address
    } catch {
      throw ConfigurationError(
        "bucket.url (\(read.values["bucket.url"].place)): \"\(text)\" \(error)")
    }
  }
}
