internal import Foundation

/// The endpoint, bucket and prefix of a store.
package struct S3Address: Sendable {
  /// Which part of a URL names the bucket.
  package enum Style: String, CaseIterable, Sendable {
    case automatic = "auto"
    case path, host
  }

  package let usesTLS: Bool
  /// Without the port, and without the brackets of an IPv6 address.
  package let hostName: String
  /// The value of the header Host.
  let host: String
  /// Empty if the host names the bucket, or else a slash and its name.
  let bucketPath: String
  /// Empty, or with a slash at its end.
  let prefix: String

  var origin: String { (usesTLS ? "https://" : "http://") + host }
  package var url: String { origin + String(path(of: "").dropLast()) }

  package init(_ text: String, style: Style) throws(S3SettingError) {
    guard let parts = URLComponents(string: text),
      let scheme: String = parts.scheme?.lowercased(), ["http", "https"].contains(scheme),
      let name: String = parts.encodedHost?.lowercased(), !name.isEmpty,
      (1...65535).contains(parts.port ?? 1)
    else {
      throw S3SettingError(
        "must have the endpoint, the bucket and a prefix, as in https://s3.eu-west-1.amazonaws.com/BUCKET/PREFIX"
      )
    }
    var folders: [String] = parts.path.split(separator: "/").map { String($0) }
    guard parts.fragment == nil, !folders.contains("."), !folders.contains(".."),
      parts.path.utf8.allSatisfy({ $0 >= 32 })
    else {
      throw S3SettingError("must have no #, no control character, and no folder named . or ..")
    }
    usesTLS = scheme == "https"
    hostName = name.filter { $0 != "[" && $0 != "]" }
    let standardPort: Int = scheme == "https" ? 443 : 80
    let port: Int = parts.port ?? standardPort
    host = port == standardPort ? name : "\(name):\(port)"
    if style == .host || style == .automatic && (folders.isEmpty || Self.namesBucket(name)) {
      bucketPath = ""
    } else {
      guard !folders.isEmpty else { throw S3SettingError("has no bucket in its path") }
      bucketPath = "/" + folders.removeFirst()
    }
    prefix = folders.map { $0 + "/" }.joined()
  }

  func path(of name: String) -> String { "\(bucketPath)/\(prefix)\(name)" }

  private static func namesBucket(_ host: String) -> Bool {
    if host.hasSuffix(".storage.googleapis.com") { return true }
    let labels: [Substring] = host.split(separator: ".")
    // The endpoints of PrivateLink begin with the word "bucket".
    return (labels.contains("amazonaws") || AWSPartition.anyHas(host: host))
      && !host.hasPrefix("bucket.vpce-")
      && labels.dropFirst().contains { $0 == "s3" || $0.hasPrefix("s3-") }
  }
}

/// A URL, a variable or a file of credentials is invalid. The text quotes no secret.
package struct S3SettingError: Error, CustomStringConvertible {
  package let description: String

  init(_ description: String) { self.description = description }
}
