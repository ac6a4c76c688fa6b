import ArgumentParser
import ClientProgram
import Glibc
import JSON
import TLS

struct CertCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "cert",
    abstract: "Create and revoke certificates, and check any certificate.",
    discussion: """
        distlog-client cert create alice --client
        distlog-client cert check client.pem
      """,
    subcommands: [
      CertCreateCommand.self, CertRevokeCommand.self, CertShowCommand.self, CertCheckCommand.self,
    ])
}

struct CertShowCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "show", abstract: "Show a certificate's names, dates, uses and key.",
    discussion: "  distlog-client cert show client.pem")

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions
  @Argument(help: "A PEM file.")
  var file: String

  func run(_ context: VerbContext) async throws {
    let details = try CertificateText.read(file).details
    try context.show(
      json: CertificateText.json(details), table: CertificateText.table(details))
  }
}

struct CertCheckCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "check",
    abstract:
      "Check a certificate's dates, uses and strength; with --ca, --key and --host also its issuer, key and names.",
    discussion: """
        distlog-client cert check node1.pem --server --host node1 --ca ca.pem

      Exits 0 if the certificate is good, 10 if it is not, 78 if the file is not a certificate.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions
  @Argument(help: "A PEM file.")
  var file: String
  @Flag(help: "Check the file as a server certificate (default: client certificate).")
  var server = false
  @Option(
    help: ArgumentHelp(
      "The host name that clients connect to; the certificate must contain it.", valueName: "host"))
  var host: String?
  @Option(
    help: ArgumentHelp(
      "Minimum number of days until the certificate expires. (default: a seventh of its lifetime, 14 at most)",
      valueName: "n"))
  var days: Int?
  @Option(
    help: ArgumentHelp(
      "The servers' auth.subject: cn, san-dns, san-uri or dn.", valueName: "field"))
  var subject = "cn"

  private var field: PeerIdentity.SubjectSource? { .init(rawValue: subject) }

  func validate() throws {
    if field == nil { throw ValidationError("--subject must be cn, san-dns, san-uri or dn.") }
  }

  func run(_ context: VerbContext) async throws {
    let found = try CertificateText.read(file)
    let faults = try faults(found)
    let entries: [JSONObject] = faults.map { ["what": $0] }
    let object: JSONObject = ["good": faults.isEmpty, "file": file, "faults": entries]
    let text = faults.map { "bad: \(file) \($0)\n" }.joined()
    try context.show(json: object, table: faults.isEmpty ? "good: \(file)\n" : text)
    if !faults.isEmpty {
      throw ProgramFailure(
        .unhealthy, code: .badCertificate,
        "\(file) is not a good \(server ? "server" : "client") certificate")
    }
  }

  private func faults(_ found: CertificateFile) throws(ProgramFailure) -> [String] {
    let details = found.details
    let identity = details.identity
    let now = Int64(time(nil))
    var faults: [String] = []
    if identity.notAfter < now { faults.append("has expired on \(identity.notAfter.asTime)") }
    if identity.notBefore > now {
      faults.append("is not valid before \(identity.notBefore.asTime)")
    }
    let left = (identity.notAfter - now) / 86_400
    if identity.notAfter >= now,
      days.map({ left < Int64($0) }) ?? identity.validity.endsSoon(at: now)
    {
      faults.append("expires on \(identity.notAfter.asTime) (days left: \(left))")
    }
    if !(server ? details.isForServers : details.isForClients) {
      faults.append("is not issued for \(server ? "servers" : "clients") (extended key usage)")
    }
    if details.isAuthority { faults.append("is a CA certificate, not that of a server or client") }
    if details.securityBits < 112 { faults.append("has a key that is too weak (\(details.key))") }
    if details.signature.lowercased().contains("sha1")
      || details.signature.lowercased().contains("md5")
    {
      faults.append("is signed with a hash that is too weak (\(details.signature))")
    }
    if !server, let field, identity.subject(from: field) == nil {
      let name = field == .commonName ? "common name" : "name in the field \(subject)"
      faults.append(
        "needs exactly one \(name), which identifies a client in access rules (--subject)")
    }
    if let host, !found.isFor(host: host) {
      faults.append("is not valid for \(host), only for \(CertificateText.names(identity))")
    }
    if let key = connection.key {
      switch found.fits(key: key) {
      case true?: break
      case false?: faults.append("does not belong to the key in \(key)")
      case nil:
        faults.append("cannot be compared with \(key), which holds no unencrypted private key")
      }
    }
    if let ca = connection.ca {
      do {
        if let refusal = try found.refusal(by: ca, asServer: server) { faults.append(refusal) }
      } catch {
        throw ProgramFailure.badCertificateFile("\(error)")
      }
    }
    return faults
  }
}

enum CertificateText {
  static func read(_ file: String) throws(ProgramFailure) -> CertificateFile {
    guard access(file, R_OK) == 0 else { throw .io("\(file) cannot be read", errno: errno) }
    do {
      return try CertificateFile(file)
    } catch {
      throw ProgramFailure.badCertificateFile("\(error)")
    }
  }

  static func names(_ identity: PeerIdentity) -> String {
    let all = identity.dnsNames + identity.ipAddresses + identity.uriNames
    return all.isEmpty ? "no name" : all.joined(separator: ", ")
  }

  private static func uses(_ details: CertificateDetails) -> String {
    let uses = [
      details.isForServers ? "server" : nil, details.isForClients ? "client" : nil,
      details.isAuthority ? "CA" : nil,
    ].compactMap { $0 }
    return uses.isEmpty ? "none" : uses.joined(separator: ", ")
  }

  static func table(_ details: CertificateDetails) -> String {
    let identity = details.identity
    var table = Table([("FIELD", .left), ("VALUE", .left)])
    table.add(["subject", identity.subject])
    table.add(["common name", identity.commonName ?? "none"])
    table.add(["issuer", identity.issuer])
    table.add(["names", names(identity)])
    table.add(["valid from", identity.notBefore.asTime])
    table.add(["valid until", "\(identity.notAfter.asTime) (days left: \(daysLeft(identity)))"])
    table.add(["use", uses(details)])
    table.add(["key", details.key])
    table.add(["signature", details.signature])
    table.add(["serial", identity.serialNumber])
    table.add(["SHA-256", details.fingerprint])
    table.add(["chain", "additional certificates in the file: \(details.chainLength)"])
    return table.text
  }

  static func json(_ details: CertificateDetails) -> JSONObject {
    let identity = details.identity
    var object = JSONObject()
    object.set("subject", identity.subject)
    object.set("commonName", identity.commonName ?? "")
    object.set("issuer", identity.issuer)
    object.set("names", names(identity))
    object.set("notBefore", identity.notBefore.asTime)
    object.set("notAfter", identity.notAfter.asTime)
    object.set("daysLeft", daysLeft(identity))
    object.set("use", uses(details))
    object.set("key", details.key)
    object.set("signature", details.signature)
    object.set("serial", identity.serialNumber)
    object.set("sha256", details.fingerprint)
    object.set("chain", details.chainLength)
    return object
  }

  private static func daysLeft(_ identity: PeerIdentity) -> Int64 {
    (identity.notAfter - Int64(time(nil))) / 86_400
  }
}
