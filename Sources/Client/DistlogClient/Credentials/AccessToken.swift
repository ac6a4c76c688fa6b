internal import Diagnostics
internal import TextFile

/// An access token, such as a JWT, that says who a client is. The client sends it with every call.
///
/// ```swift
/// var configuration = ClientConfiguration(
///   servers: [try ServerAddress("localhost:8400")], tls: .init(ca: "ca.pem"))
/// configuration.accessToken = .file("/var/run/secrets/distlog/token")
/// let client = try DistlogClient(configuration)
/// ```
public struct AccessToken: Sendable {
  /// Returns the current token. A closure, so that printing an `AccessToken` does not show the token.
  package let current: @Sendable () throws(DistlogError) -> String
  /// The path of the token's file; nil if it is not from a file.
  package let file: String?

  /// The token in a file. Another program may replace the file at any time, as Kubernetes does: calls then use the
  /// new token after at most a second. If the new file has no valid token, the client keeps the old one.
  public static func file(_ path: String) -> AccessToken {
    let current = { @Sendable () throws(DistlogError) -> String in
      let name = "the access token file \(path)"
      return try checked(try content(of: path, name), name)
    }
    return AccessToken(current: current, file: path)
  }

  /// A token that stays the same. When it has expired, create a new client.
  public static func text(_ token: String) -> AccessToken {
    let current = { @Sendable () throws(DistlogError) -> String in
      try checked(token.utf8, "the access token")
    }
    return AccessToken(current: current, file: nil)
  }

  /// Maximum size of a token in bytes. Servers accept 16 KiB of headers in a call.
  private static let maxBytes = 15 << 10

  static func content(of path: String, _ name: String) throws(DistlogError) -> [UInt8] {
    // UTF-16 and white space make a file larger than its token.
    do { return Array(try TextFile.read(path, maxBytes: 4 * maxBytes).utf8) } catch {
      throw .badToken("\(name) \(error)")
    }
  }

  /// Returns the token without the white space around it, such as the line feed at the end of a file.
  ///
  /// - Parameter name: what errors call the token. They never contain the token itself.
  private static func checked(
    _ text: some Collection<UInt8>, _ name: String
  ) throws(DistlogError) -> String {
    let words = text.split { " \t\r\n".utf8.contains($0) }
    guard let token = words.first else { throw .badToken("\(name) is empty") }
    guard token.count <= maxBytes else {
      throw .badToken("\(name) has more than \(maxBytes) bytes, which no server accepts")
    }
    guard words.count == 1, token.allSatisfy(isPermitted) else {
      throw .badToken(
        "\(name) has characters that no access token has",
        hint: "it must contain only the token: letters, digits and -._~+/=, without \"Bearer\"")
    }
    return String(decoding: token, as: UTF8.self)
  }

  /// Whether a token may have this character (RFC 6750 section 2.1).
  private static func isPermitted(_ byte: UInt8) -> Bool {
    switch byte {
    case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"): true
    case UInt8(ascii: "0")...UInt8(ascii: "9"): true
    default: "-._~+/=".utf8.contains(byte)
    }
  }
}

extension DistlogError {
  fileprivate static func badToken(_ message: String, hint: String? = nil) -> DistlogError {
    DistlogError(
      .configuration, reason: .badAccessToken, message, hint: hint)
  }
}
