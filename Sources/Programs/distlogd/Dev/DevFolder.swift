import AccessControl
import AccessTokens
import CommitLog
import Foundation
import TLS

/// The reason why `distlogd dev` or `distlogd init` cannot use a folder, as an error message.
struct DevFolderError: Error, CustomStringConvertible {
  var description: String
}

/// The folder of `distlogd dev` or `init`: certificates, access rules, and each server's data folder and log file.
final class DevFolder {
  let path: String
  /// The servers' `node.id`s, which are also the common names of their certificates.
  let nodes: [String]
  /// Descriptor of the lock file, locked with `flock` until the process exits.
  private let lock: Int32

  private static let maxNodes = 7
  private static let usualNodes = 3
  /// When `dev` starts, it replaces certificates that expire within this many seconds.
  private static let renewalMargin: Int64 = 7 * 24 * 3600

  /// Creates the folder if it does not exist, and locks it.
  init(_ path: String, nodes count: Int?) throws {
    let files = FileManager.default
    self.path = URL(fileURLWithPath: path).standardizedFileURL.path
    let there: Set<String>
    do {
      try files.createDirectory(
        atPath: self.path, withIntermediateDirectories: true,
        attributes: [.posixPermissions: 0o700])
      there = Set(try files.contentsOfDirectory(atPath: self.path))
    } catch {
      throw DevFolderError(
        description: "\(self.path) cannot be created or read: \(error.localizedDescription)")
    }
    guard there.isSubset(of: DataFolder.volumeNames) || there.contains("lock") else {
      throw DevFolderError(
        description: "\(self.path) contains other files; choose a new or empty folder")
    }
    lock = open("\(self.path)/lock", O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
    guard lock >= 0 else {
      throw DevFolderError(
        description: "\(self.path)/lock cannot be opened: \(String(cString: strerror(errno)))")
    }
    guard flock(lock, LOCK_EX | LOCK_NB) == 0 else {
      throw DevFolderError(
        description:
          "a cluster already runs in \(self.path); use it with its context.sh, or name another folder"
      )
    }
    let held = (1...Self.maxNodes).filter { there.contains("node\($0)") }.count
    guard let count, held > 0, count != held else {
      nodes = (1...(count ?? (held > 0 ? held : Self.usualNodes))).map { "node\($0)" }
      return
    }
    throw DevFolderError(
      description:
        "\(self.path) holds a cluster of \(held) servers, not \(count); use it with its context.sh, or name another folder"
    )
  }

  func file(_ name: String) -> String { "\(path)/\(name)" }
  func certificate(_ name: String) -> String { file("certs/\(name).pem") }
  func key(_ name: String) -> String { file("certs/\(name)-key.pem") }
  /// The file with the keys that verify access tokens for development.
  var tokenKeySet: String { file("certs/tokens.jwks") }

  /// `iss` and `aud` of the access tokens that `distlog-client token mint --dev` makes.
  static let tokenIssuer = "distlog-dev"
  static let tokenAudience = "distlog"

  /// A shell script that tells `distlog-client` the servers and a client certificate. If `distlog-client` is in the
  /// folder of `program`, the script also adds that folder to the PATH.
  func context(_ servers: [String], _ program: String) -> String {
    let client = URL(fileURLWithPath: program).deletingLastPathComponent().path
    let context = """
      export DISTLOG_SERVERS=\(servers.joined(separator: ","))
      export DISTLOG_CA=\(Self.quoted(certificate("ca")))
      export DISTLOG_CERT=\(Self.quoted(certificate("root")))
      export DISTLOG_KEY=\(Self.quoted(key("root")))

      """
    return FileManager.default.isExecutableFile(atPath: "\(client)/distlog-client")
      ? context + "export PATH=\(Self.quoted(client)):$PATH\n" : context
  }

  /// The options of `curl -K` for the servers' HTTP ports: the client certificate `root`, and the CA.
  private var curlConfiguration: String {
    """
    cacert = "\(certificate("ca"))"
    cert = "\(certificate("root"))"
    key = "\(key("root"))"
    proto-default = "https"

    """
  }

  /// The same for `kcat -F`, with the addresses of the Kafka ports.
  func kcatConfiguration(_ addresses: [String]) -> String {
    """
    bootstrap.servers=\(addresses.joined(separator: ","))
    security.protocol=ssl
    ssl.ca.location=\(certificate("ca"))
    ssl.certificate.location=\(certificate("root"))
    ssl.key.location=\(key("root"))

    """
  }

  /// Quotes text as a single shell word.
  static func quoted(_ text: String) -> String {
    let isSafe = text.utf8.allSatisfy { byte in
      "/.-_0123456789".utf8.contains(byte) || (0x41...0x5a).contains(byte & 0xdf)
    }
    return isSafe ? text : "'" + text.replacing("'", with: "'\\''") + "'"
  }

  /// Creates the access rules and the key for access tokens if missing, and each certificate that is missing, expires
  /// soon or is from another CA. Writes the configuration file for curl.
  func provide() throws {
    try FileManager.default.createDirectory(
      atPath: file("certs"), withIntermediateDirectories: true,
      attributes: [.posixPermissions: 0o700])
    let maker = try authority()
    for node in nodes where !isGood(node, isNode: true) {
      try publish(node, maker.make(node, .node))
    }
    for name in ["root", "nobody"] where !isGood(name, isNode: false) {
      try publish(name, maker.make(name, .client))
    }
    try provideTokenKey()
    try replace(file("curl.conf"), with: curlConfiguration, mode: 0o600)
    if !FileManager.default.fileExists(atPath: file("policy.csv")) {
      try replace(file("policy.csv"), with: Self.policy, mode: 0o644)
    }
  }

  /// Creates the key that signs access tokens, and the key set that verifies them, unless both are good.
  private func provideTokenKey() throws {
    func text(_ path: String) -> String? { try? String(contentsOfFile: path, encoding: .utf8) }
    let (keyFile, keySetFile) = (key("tokens"), tokenKeySet)
    if text(keyFile).flatMap({ try? TokenSigner(privateKey: $0) }) == nil {
      try replace(keyFile, with: TokenSigner.newPrivateKey(), mode: 0o600)
    }
    let keySet = try TokenSigner(privateKey: text(keyFile) ?? "").keySet()
    if text(keySetFile) != keySet { try replace(keySetFile, with: keySet, mode: 0o644) }
  }

  /// Returns a token for the page /ui. Adds rules that let it read everything and act on logs and groups, unless the rules mention it already.
  func viewerToken() throws -> String {
    let (subject, now) = ("dev-viewer", Int64(Date().timeIntervalSince1970))
    let policy = try String(contentsOfFile: file("policy.csv"), encoding: .utf8)
    if !policy.contains("token:\(subject)") {
      let rules = [
        "consume", "describe", "cluster.read", "group", "cursor", "produce", "create", "configure",
        "transaction", "work",
      ].map {
        "p, token:\(subject), *, \($0)\n"
      }
      let comment = "\n# The link to the page /ui that `distlogd dev` prints:\n"
      try replace(file("policy.csv"), with: policy + comment + rules.joined(), mode: 0o644)
    }
    return try TokenSigner(privateKey: String(contentsOfFile: key("tokens"), encoding: .utf8)).sign(
      subject: subject, issuer: Self.tokenIssuer, audience: Self.tokenAudience, from: now,
      until: now + 30 * 24 * 3600)
  }

  private func authority() throws -> CertificateMaker {
    if isLasting("ca") {
      return CertificateMaker(
        authority: .init(
          certificate: try String(contentsOfFile: certificate("ca"), encoding: .utf8),
          key: try String(contentsOfFile: key("ca"), encoding: .utf8)))
    }
    let maker = try CertificateMaker()
    try publish("ca", maker.authority)
    return maker
  }

  private func isLasting(_ name: String) -> Bool {
    guard let file = try? CertificateFile(certificate(name)), file.fits(key: key(name)) == true
    else { return false }
    return file.details.identity.notAfter > Int64(Date().timeIntervalSince1970) + Self.renewalMargin
  }

  private func isGood(_ name: String, isNode: Bool) -> Bool {
    guard isLasting(name), let file = try? CertificateFile(certificate(name)) else { return false }
    return (try? file.refusal(by: certificate("ca"), asServer: isNode)) == .some(nil)
  }

  /// Writes the key before the certificate. After a crash in between, the two do not match, and both are replaced.
  private func publish(_ name: String, _ pair: CertificateMaker.Pair) throws {
    try replace(key(name), with: pair.key, mode: 0o600)
    try replace(certificate(name), with: pair.certificate, mode: 0o644)
    try IssuedCertificates(of: certificate("ca")).record(
      CertificateFile(certificate(name)), as: name)
  }

  func replace(_ path: String, with text: String, mode: mode_t) throws {
    try Self.replace(path, with: text, mode: mode)
  }

  /// Writes a temporary file with permissions `mode`, then renames it: no reader sees a partial file.
  static func replace(_ path: String, with text: String, mode: mode_t) throws {
    let new = path + ".new"
    unlink(new)
    let descriptor = open(new, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode)
    guard descriptor >= 0 else {
      throw DevFolderError(
        description: "\(new) cannot be created: \(String(cString: strerror(errno)))")
    }
    let file = FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
    try file.write(contentsOf: Data(text.utf8))
    try file.close()
    guard rename(new, path) == 0 else {
      throw DevFolderError(
        description: "\(path) cannot be replaced: \(String(cString: strerror(errno)))")
    }
  }

  /// The rules that allow `root` everything. The action `peer` has no effect.
  static let administratorRules: String = Action.allCases.filter { $0 != .peer }
    .map { "p, root, *, \($0.rawValue)" }.joined(separator: "\n")

  /// The same text as certs/policy.csv.
  private static let policy = """
    # Access rules: p, subject (the certificate's common name), object (a log, or * for all), action[, deny].
    # Everything else is denied, so the client "nobody" may do nothing. Changes take effect within 2 s.
    \(administratorRules)
    # On an HTTP port without TLS (http.tls: off), a client without a token is called anonymous. To let it write and read:
    # p, anonymous, *, produce
    # p, anonymous, *, consume
    # The client with the token of `distlog-client token mint --dev alice` is called token:alice. To let it read:
    # p, token:alice, *, consume

    """
}
