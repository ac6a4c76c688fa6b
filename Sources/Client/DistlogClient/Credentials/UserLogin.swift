internal import AccessControl
internal import FoundationEssentials
internal import GRPCWire

/// The name and password of a user that the cluster stores. The client sends them with every call, inside TLS.
///
/// ```swift
/// var configuration = ClientConfiguration(
///   servers: [try ServerAddress("localhost:8400")], tls: .init(ca: "ca.pem"))
/// configuration.login = UserLogin("billing", passwordFile: "/run/secrets/billing")
/// let client = try DistlogClient(configuration)
/// ```
public struct UserLogin: Sendable {
  package static let maxPasswordBytes: Int = 1_024

  /// The user's name, without `user:`.
  public let user: String
  package let file: String?
  /// A closure, so that printing a `UserLogin` does not show the password.
  private let password: @Sendable () throws(DistlogError) -> String

  /// A password that stays the same.
  public init(_ user: String, password: String) {
    (self.user, file) = (user, nil)
    self.password = { () throws(DistlogError) in
      try Self.checked(Self.trimmed(Array(password.utf8), of: "\r\n"), "the password")
    }
  }

  /// The password in a file, without the white space around it. The file may be replaced at any time. If servers refuse
  /// a password that has worked, requests wait for a new one until their timeout.
  public init(_ user: String, passwordFile path: String) {
    (self.user, file) = (user, path)
    password = { () throws(DistlogError) in
      try Self.password(inFile: path, "the password file \(path)")
    }
  }

  /// Returns 24 letters and digits from the system's secure generator, which is 142 bits.
  public static func randomPassword() -> String {
    let alphabet = Array("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789")
    return String((0..<24).compactMap { _ in alphabet.randomElement() })
  }

  /// What follows `Basic` in the header (RFC 7617 section 2).
  package func credentials() throws(DistlogError) -> String {
    // The name is not quoted: it may be curl's name:password.
    guard UserName.isValid(user) else {
      throw .badLogin("a user's name has \(UserName.rule), without \"user:\" or a password")
    }
    let text: String = Base64.encode(Array("\(user):\(try password())".utf8))
    // gRPC's base64 has no padding.
    return text + String(repeating: "=", count: -text.utf8.count & 3)
  }

  /// - Parameter name: what errors call the file. They never contain the password.
  package static func password(inFile path: String, _ name: String) throws(DistlogError) -> String {
    let text: [UInt8]
    do throws(DistlogError) { text = try AccessToken.content(of: path, name) } catch {
      throw .badLogin(error.message)
    }
    return try checked(trimmed(text, of: " \t\r\n"), name)
  }

  package static func password(fromPipe bytes: [UInt8], _ name: String) throws(DistlogError)
    -> String
  {
    guard let text = String(bytes: bytes, encoding: .utf8) else {
      throw .badLogin("\(name) is not UTF-8 text")
    }
    return try checked(trimmed(Array(text.utf8), of: " \t\r\n"), name)
  }

  private static func trimmed(_ text: [UInt8], of blanks: String) -> ArraySlice<UInt8> {
    var rest: ArraySlice<UInt8> = text.drop { blanks.utf8.contains($0) }
    while let last = rest.last, blanks.utf8.contains(last) { rest.removeLast() }
    return rest
  }

  private static func checked(_ bytes: ArraySlice<UInt8>, _ name: String) throws(DistlogError)
    -> String
  {
    guard !bytes.isEmpty else { throw .badLogin("\(name) is empty") }
    guard bytes.count <= maxPasswordBytes else {
      throw .badLogin("\(name) has more than \(maxPasswordBytes) bytes")
    }
    guard !bytes.contains(0), let text = String(validating: bytes, as: UTF8.self) else {
      throw .badLogin("\(name) is not UTF-8 text")
    }
    guard bytes.allSatisfy({ $0 >= 0x20 && $0 != 0x7F }) else {
      throw .badLogin("\(name) has several lines, or a control character")
    }
    return text
  }
}

extension DistlogError {
  static func badLogin(_ message: String) -> DistlogError {
    DistlogError(.configuration, reason: .badLogin, message)
  }
}
