import AccessControl
import ArgumentParser
import ClientProgram
import Glibc
import JSON
import TLS

struct CertCreateCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "create",
    abstract: "Create a server or client certificate.",
    discussion: """
        distlog-client cert create node4 --host 10.0.0.4
        distlog-client cert create alice --client

      The CA certificate is --ca or DISTLOG_CA (default: certs/ca.pem). Its key must be in the same folder: ca-key.pem for \
      ca.pem, as `distlogd init`, `distlogd dev` and `make certs` create them. NAME.pem and NAME-key.pem are written to that \
      folder. In production, use the CA of `distlogd init --servers`: other CAs' server certificates also name localhost.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The common name: a server's node.id, or a client's subject in the access rules.")
  var name: String

  @Flag(help: "Create a client certificate, which servers cannot use.")
  var client = false

  @Option(
    help: ArgumentHelp(
      "Name or IP address of the server; can be repeated.", valueName: "host"))
  var host: [String] = []

  @Flag(help: "Replace the files if they exist. The earlier certificate stays valid.")
  var force = false

  func validate() throws {
    guard (1...64).contains(name.utf8.count), !name.contains("/"), !name.hasPrefix("."),
      name != "ca", name != "tokens"
    else {
      throw ValidationError(
        "The name needs 1 to 64 bytes, no slash or leading dot, and is neither ca nor tokens.")
    }
    let wrong = host.first { host in
      host.isEmpty
        || !host.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || ".-:*".contains($0)) }
    }
    if let wrong { throw ValidationError("\"\(wrong)\" is not a host name or IP address.") }
    if client, !host.isEmpty { throw ValidationError("A client certificate has no --host.") }
    if UserName.isReserved(name) {
      throw ValidationError("Only users and tokens have names that begin with user: or token:.")
    }
    // Where tls.peerNames is node*, such a certificate has all rights.
    if !client, host.isEmpty, name.hasPrefix("node"), name.last?.isNumber != true {
      throw ValidationError("For a client, use --client. For a server, give its --host.")
    }
  }

  func run(_ context: VerbContext) async throws {
    let authority = AuthorityFiles(connection.ca ?? context.environment["CA"])
    let folder = authority.folder
    let (certificate, key) = ("\(folder)\(name).pem", "\(folder)\(name)-key.pem")
    guard ![certificate, key].contains(where: [authority.certificate, authority.key].contains)
    else {
      throw ProgramFailure.usage("\(certificate) is a file of the CA", hint: "choose another name")
    }
    for file in [certificate, key] where !force && access(file, F_OK) == 0 {
      throw ProgramFailure.io(
        "\(file) already exists",
        hint: "choose another name, or use --force")
    }
    let maker = CertificateMaker(authority: try authority.read())
    if maker.isForProduction, !client, host.isEmpty {
      throw ProgramFailure.usage(
        "a server certificate of this CA needs --host",
        hint: "for a client, use --client")
    }
    let end: Int64 = try CertificateText.read(authority.certificate).details.identity.notAfter
    guard end > time(nil) else {
      throw ProgramFailure.badCertificateFile(
        "the CA \(authority.certificate) has expired on \(end.asTime), so nobody would accept its certificates"
      )
    }
    let pair: CertificateMaker.Pair
    do {
      pair = try maker.make(name, client ? .client : .node, hosts: host)
    } catch {
      throw ProgramFailure.badCertificateFile(
        "cannot sign with \(authority.certificate): \(error)",
        hint: "check that \(authority.key) is the CA's key")
    }
    let earlier: String? = try record(certificate, authority)
    // Write the key first, so that no certificate is ever left without its key.
    try Self.write(pair.key, to: key, mode: 0o600)
    try Self.write(pair.certificate, to: certificate, mode: 0o644)
    _ = try record(certificate, authority)
    if let earlier {
      context.notes.warn(
        "replacing a certificate does not revoke it; to do so, run `cert revoke` with this CA and the file \(earlier)"
      )
    }
    let object: JSONObject = ["certificate": certificate, "key": key]
    try context.show(json: object, table: "created \(certificate) and \(key)\n")
  }

  /// Keeps a copy of the certificate in `path`, if there is one. Returns the path of the copy.
  private func record(_ path: String, _ authority: AuthorityFiles) throws(ProgramFailure) -> String?
  {
    guard let file = try? CertificateFile(path) else { return nil }
    do {
      return try authority.issued.record(file, as: name)
    } catch {
      throw ProgramFailure.io("\(error)")
    }
  }

  /// Reads a certificate or a key in PEM form.
  static func read(_ file: String) throws(ProgramFailure) -> String {
    let input = open(file, O_RDONLY | O_CLOEXEC)
    guard input >= 0 else { throw .io("\(file) cannot be opened", errno: errno) }
    defer { close(input) }
    // 64 KiB are enough: a certificate or key has a few KiB.
    let text = [UInt8](unsafeUninitializedCapacity: 64 << 10) { buffer, count in
      count = max(0, Glibc.read(input, buffer.baseAddress, buffer.count))
    }
    return String(decoding: text, as: UTF8.self)
  }

  /// Writes a temporary file with permissions `mode`, then renames it: no reader sees a partial file.
  static func write(
    _ text: String, to file: String, mode: mode_t
  ) throws(ProgramFailure) {
    let draft = file + ".new"
    unlink(draft)
    let output = open(draft, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode)
    guard output >= 0 else { throw .io("\(draft) cannot be created", errno: errno) }
    defer { close(output) }
    do {
      try OutputSink(descriptor: output).write(text)
    } catch {
      unlink(draft)
      throw ProgramFailure.io("\(draft) cannot be written: \(error)")
    }
    guard rename(draft, file) == 0 else { throw .io("\(file) cannot be created", errno: errno) }
  }
}
