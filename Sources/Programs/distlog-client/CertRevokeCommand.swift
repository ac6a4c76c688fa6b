import ArgumentParser
import ClientProgram
import Glibc
import JSON
import TLS

struct CertRevokeCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "revoke", abstract: "Add certificates to the revocation list of their CA.",
    discussion: """
        distlog-client cert revoke alice
        distlog-client cert revoke --serial 4F:1A:07

      The CA and its key are found as by `cert create`. Earlier entries and the lists of other CAs stay in the file. \
      Every server needs the file as tls.crl.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(
    help: "A name, for all certificates that the CA has issued to it; or a PEM file, for one.")
  var certificate: [String] = []

  @Option(
    help: ArgumentHelp("The serial number of a certificate; can be repeated.", valueName: "hex"))
  var serial: [String] = []

  @Option(
    help: ArgumentHelp("The file with the list. (default: ca.crl for ca.pem)", valueName: "file"))
  var crl: String?

  @Option(
    help: ArgumentHelp(
      "How long the list is valid. (default: as long as the CA)", valueName: "duration"),
    transform: DurationValue.read)
  var lifetime: DurationValue?

  @Flag(help: "Revoke nothing: sign the list again, or create an empty one.")
  var renew = false

  func validate() throws {
    guard renew == (certificate.isEmpty && serial.isEmpty) else {
      throw ValidationError("Name certificates or serial numbers, or else use --renew.")
    }
    if let wrong = serial.first(where: { Self.digits(of: $0) == nil }) {
      throw ValidationError("\"\(wrong)\" is not a serial number in hexadecimal.")
    }
    if let lifetime, !(1...3650 * 86_400).contains(lifetime.duration.components.seconds) {
      throw ValidationError("--lifetime must be 1s to 3650 days.")
    }
  }

  func run(_ context: VerbContext) async throws {
    let authority = AuthorityFiles(connection.ca ?? context.environment["CA"])
    let (pair, file) = (try authority.read(), crl ?? authority.revocations)
    // Without the lock, one of two commands at the same time would drop the other's entries.
    let lock = open(authority.key, O_RDONLY | O_CLOEXEC)
    defer { close(lock) }
    guard flock(lock, LOCK_EX) == 0 else {
      throw ProgramFailure.io("\(authority.key) cannot be locked", errno: errno)
    }
    let now = Int64(time(nil))
    let authorityEnd = try CertificateText.read(authority.certificate).details.identity.notAfter
    let end = lifetime.map { now + $0.duration.components.seconds } ?? authorityEnd
    do {
      let revoker = try Revoker(authority: pair, continuing: access(file, F_OK) == 0 ? file : nil)
      for earlier in [authority.revocations, authority.issued.revocations]
      where access(earlier, F_OK) == 0 {
        try revoker.include(earlier)
      }
      let choice: RevocationChoice = try .init(
        certificate, serials: serial.compactMap(Self.digits), authority, revoker)
      var text: String = ""
      for number in choice.serials {
        text +=
          try revoker.revoke(serial: number, at: now)
          ? "revoked serial number \(number)\n" : "serial number \(number) was revoked before\n"
      }
      let lists: String = try revoker.sign(at: now, until: end)
      try CertCreateCommand.write(lists, to: file, mode: 0o644)
      for warning in choice.warnings() + keep(lists, authority) { context.notes.warn(warning) }
      let object: JSONObject = ["crl": file, "revoked": revoker.count, "notAfter": end.asTime]
      try context.show(
        json: object,
        table: text + "wrote \(file) (entries: \(revoker.count)), valid until \(end.asTime)\n"
          + "it takes effect on each server that has it as tls.crl\n"
          + (CertificateMaker(authority: pair).isForProduction
            ? "`distlogd init --renew` puts it into the servers' folders, with new certificates for them and root; then copy those\n"
            : ""))
    } catch let error as TLSError {
      throw ProgramFailure.badCertificateFile(
        "cannot sign a list with \(authority.certificate) and \(authority.key): \(error)")
    }
  }

  /// Stores the CA's own copy of the list. Returns a warning if that fails, as in a folder that is read-only.
  private func keep(_ lists: String, _ authority: AuthorityFiles) -> [String] {
    mkdir(authority.issued.folder, 0o700)
    do {
      try CertCreateCommand.write(lists, to: authority.issued.revocations, mode: 0o644)
      return []
    } catch {
      return ["the CA has no copy of this list, so always continue this file: \(error.message)"]
    }
  }

  /// A serial number without 0x and separators; nil if it is none. It has 20 bytes at most (RFC 5280 section 4.1.2.2),
  /// and may be printed with a leading zero byte.
  private static func digits(of text: String) -> String? {
    let digits = text.dropFirst(text.hasPrefix("0x") ? 2 : 0).filter { !":- ".contains($0) }
    return (1...42).contains(digits.count) && digits.allSatisfy { $0.isASCII && $0.isHexDigit }
      ? digits.uppercased() : nil
  }
}
