import Foundation
import Settings
import TLS

/// The CA of one cluster. Its folder has the files that `distlog-client cert create` and `cert revoke` expect.
struct ClusterAuthority {
  private let folder: PrivateFolder
  private let maker: CertificateMaker
  private let revoker: Revoker
  /// When the CA expires, in seconds since 1970.
  private let end: Int64
  /// The lifetime of new certificates.
  private let days: Int

  private var issued: IssuedCertificates { IssuedCertificates(of: folder.file("ca.pem")) }
  private static var now: Int64 { Int64(time(nil)) }

  init(in folder: PrivateFolder, days: Int?) throws {
    guard folder.has("ca.pem"), folder.has("ca-key.pem") else {
      throw DevFolderError(
        description:
          "\(folder.file("ca.pem")) and its key are needed: put the folder ca back from where you keep it"
      )
    }
    let pair = try CertificateMaker.Pair(
      certificate: folder.read("ca.pem"), key: folder.read("ca-key.pem"))
    let file = try CertificateFile(folder.file("ca.pem"))
    guard file.fits(key: folder.file("ca-key.pem")) == true else {
      throw ConfigurationError(
        "\(folder.file("ca-key.pem")) is not the unencrypted key of \(file.path)")
    }
    end = file.details.identity.notAfter
    guard end > Self.now else {
      throw ConfigurationError(
        "the CA \(file.path) has expired on \(end.asTime); `distlogd init --servers` makes a new one in another folder"
      )
    }
    self.folder = folder
    self.days = days ?? 365
    maker = CertificateMaker(authority: pair)
    revoker = try Revoker(authority: pair, continuing: nil)
  }

  /// Creates a CA with an empty revocation list, so that a revocation needs no new setting.
  static func create(in folder: PrivateFolder, days: Int?) throws -> ClusterAuthority {
    try folder.create()
    try folder.write(CertificateMaker.production().authority, as: "ca")
    let authority = try ClusterAuthority(in: folder, days: days)
    try authority.issued.record(CertificateFile(folder.file("ca.pem")), as: "ca")
    try folder.write(authority.revoker.sign(at: now, until: authority.end), to: "ca.crl")
    return authority
  }

  var certificate: String { maker.authority.certificate }

  /// A line that says when new certificates stop working.
  var expiry: String {
    let last = Self.now + Int64(days) * 86_400
    return last < end
      ? "The certificates expire on \(last.asTime); --renew replaces them.\n"
      : "The CA expires on \(end.asTime), and all its certificates with it.\n"
  }

  /// Throws if a server has another CA's certificate, or trusts further CAs, whose revocation lists would be lost.
  func requireOwn(_ server: ServerFolder) throws {
    let own = try CertificateFile(server.files.file("server.pem"))
    guard revoker.hasIssued(own) else {
      throw ConfigurationError(
        "\(own.path) is not from the CA in \(folder.path), so nothing was written")
    }
    let trusted = try CertificateFile(server.files.file("ca.pem"))
    guard try folder.read("ca.crl").ranges(of: "BEGIN X509 CRL").count > trusted.details.chainLength
    else {
      throw ConfigurationError(
        "\(folder.file("ca.crl")) needs a revocation list of each CA in \(trusted.path)")
    }
  }

  /// The text of ca.crl for servers. Takes from none of these a list that is newer than the CA's file.
  func revocations(for servers: [ServerFolder]) throws -> String {
    let authorities: [String] = [folder.file("ca.pem")]
    let copies: [String] = servers.map { $0.files.file("ca.crl") } + [issued.revocations]
    let lists = try RevocationLists(
      folder.file("ca.crl"), after: copies.compactMap { try? RevocationLists($0) },
      authorities: authorities)
    return try lists.outdated.isEmpty ? folder.read("ca.crl") : lists.text()
  }

  func issue(to server: ServerFolder, hosts: [String], revocations: String) throws {
    try server.files.write(revocations, to: "ca.crl")
    try issue(server.name, .node, hosts: Set(hosts).sorted(), to: server.files, as: "server")
  }

  func issue(toAdministrator files: PrivateFolder) throws {
    try issue("root", .client, hosts: [], to: files, as: "root")
  }

  private func issue(
    _ name: String, _ use: CertificateMaker.Use, hosts: [String], to files: PrivateFolder,
    as stem: String
  ) throws {
    let pair = try maker.make(name, use, hosts: hosts, days: days)
    try files.write(pair, as: stem)
    try issued.record(CertificateFile(files.file("\(stem).pem")), as: name)
  }
}
