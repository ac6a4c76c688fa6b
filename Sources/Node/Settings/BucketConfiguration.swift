internal import Foundation
internal import LogAPI
package import LogGroup
package import S3

/// The settings `bucket.*`, parsed and validated.
package struct BucketConfiguration: Sendable {
  /// How much history stays on the local disk; nil for all.
  package var localBytes: DiskMark?
  /// Time between restore points.
  package var interval: Duration
  /// How long a replaced restore point stays.
  package var keep: Duration
  private let address: S3Address
  private let region: String
  private let authority: String?
  private let credentials: String

  package var url: String { address.url }

  /// Nil without `bucket.url`.
  package init?(_ values: SettingValues) throws(ConfigurationError) {
    try self.init(reading: SettingReader(values: values))
  }

  init?(reading read: SettingReader) throws(ConfigurationError) {
    guard !read.isOff("bucket.url") else {
      for setting in Setting.all where setting.key.hasPrefix("bucket.") && !read.isOff(setting.key)
      {
        guard read.trimmed(setting.key) != setting.standard else { continue }
        read.warn(setting.key, "has no effect without bucket.url")
      }
      return nil
    }
    let address: S3Address = try Self.parseAddress(read)
    let region: String = read.trimmed("bucket.region")
    try read.check(
      "bucket.region", region.wholeMatch(of: /[A-Za-z0-9_.-]+/) != nil,
      "must be a name such as eu-west-1")
    let authority: String = read.values["bucket.ca"].text
    try read.check(
      "bucket.ca", authority.isEmpty || address.usesTLS,
      "has no effect, because bucket.url begins with http://, not https://")
    let credentials: String = read.values["bucket.credentials"].text
    try read.check(
      "bucket.credentials", !credentials.isEmpty && credentials != Setting.hidden,
      "must name an existing file with the lines aws_access_key_id = ... and aws_secret_access_key = ..."
    )
    self.address = address
    self.region = region
    self.authority = authority.isEmpty ? nil : authority
    self.credentials = credentials
    localBytes =
      ["", "all"].contains(read.trimmed("bucket.localBytes").lowercased())
      ? nil
      : try read.mark("bucket.localBytes", DiskMark(share: 1, maxBytes: .max), maxPercent: 100)
    interval = try read.duration("bucket.interval", .milliseconds(100))
    keep = try read.duration("bucket.keep", .zero)
  }

  /// Reads the credentials. Makes no request.
  package func openStore() throws(ConfigurationError) -> S3Store {
    if let authority, access(authority, R_OK) != 0 {
      throw ConfigurationError("bucket.ca: \(authority) does not exist or cannot be read")
    }
    do {
      return try S3Store(address, region: region, credentials: credentials, authority: authority)
    } catch {
      throw ConfigurationError("bucket.credentials: \(credentials) \(error)")
    }
  }

  private static func parseAddress(_ read: SettingReader) throws(ConfigurationError) -> S3Address {
    let text: String = read.trimmed("bucket.url")
    try read.check(
      "bucket.url", text != Setting.hidden,
      "must have neither @ nor ?; the key belongs in the file of bucket.credentials")
    let style: S3Address.Style = try read.choice("bucket.style", S3Address.Style.self)
    do {
      let address: S3Address = try S3Address(text, style: style)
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
