import ClientProgram
import Glibc
import TLS

/// The certificates that the arguments of `cert revoke` stand for.
struct RevocationChoice {
  private(set) var serials: [String] = []
  private let authority: AuthorityFiles
  private let revoker: Revoker
  /// The arguments that are names, not files.
  private var names: [String] = []
  /// The common names in the files among the arguments.
  private var holders: Set<String> = []

  init(
    _ words: [String], serials given: [String], _ authority: AuthorityFiles, _ revoker: Revoker
  ) throws {
    self.authority = authority
    self.revoker = revoker
    try Self.check(given, authority.issued)
    var found: [String] = []
    for word in words {
      var files: [CertificateFile] = word.contains("/") ? [] : try certificates(named: word)
      if !files.isEmpty {
        names.append(word)
      } else if word.contains("/") || access(word, F_OK) == 0 {
        files = [try CertificateText.read(word)]
        holders.formUnion(files.compactMap(\.details.identity.commonName))
      } else {
        throw ProgramFailure.io(
          "there is no certificate of \(word.debugDescription): neither \(authority.folder)\(word).pem, nor one in \(authority.issued.folder)",
          hint: "check the name and --ca, or give the certificate's file or --serial")
      }
      found += try files.map(serial)
    }
    for number in found + given where !serials.contains(number) { serials.append(number) }
  }

  /// What may still work, once `serials` are revoked.
  func warnings() -> [String] {
    let issued: IssuedCertificates = authority.issued
    let now: Int64 = Int64(time(nil))
    let warnings: [String] = holders.sorted().compactMap { name in
      let valid: Int = ((try? certificates(named: name)) ?? []).filter {
        revoker.hasIssued($0) && !revoker.hasRevoked($0) && $0.details.identity.notAfter > now
      }.count
      return valid == 0
        ? nil
        : "\(name.debugDescription) still has a valid certificate; give that name to revoke all"
    }
    guard !issued.isComplete else { return warnings }
    return warnings
      + names.map {
        "this CA has not always kept copies of what it has signed, so an earlier certificate of \($0.debugDescription) may still work; "
          + "revoke it by its file or --serial, or take all rights from that name"
      }
  }

  /// A mistyped serial number would leave the certificate valid.
  private static func check(_ serials: [String], _ issued: IssuedCertificates) throws {
    guard !serials.isEmpty, issued.isComplete else { return }
    let known = Set(
      try issued.all(named: nil).map { $0.details.identity.serialNumber.drop { $0 == "0" } })
    guard let wrong = serials.first(where: { !known.contains($0.drop { $0 == "0" }) }) else {
      return
    }
    throw ProgramFailure.usage(
      "no certificate in \(issued.folder) has the serial number \(wrong)",
      hint:
        "check the number and --ca; for a certificate that another program has signed, give its file"
    )
  }

  private func certificates(named name: String) throws -> [CertificateFile] {
    let copies: [CertificateFile] = try authority.issued.all(named: name).filter(revoker.hasIssued)
    let latest: String = "\(authority.folder)\(name).pem"
    return access(latest, F_OK) == 0 ? copies + [try CertificateText.read(latest)] : copies
  }

  private func serial(of found: CertificateFile) throws(ProgramFailure) -> String {
    let own: CertificateDetails = try CertificateText.read(authority.certificate).details
    guard found.details.fingerprint != own.fingerprint else {
      throw ProgramFailure.badCertificateFile(
        "\(found.path) is the CA itself",
        hint: "to end the trust in a CA, remove it from tls.ca")
    }
    guard revoker.hasIssued(found) else {
      throw ProgramFailure.badCertificateFile(
        "\(found.path) was not signed by \(authority.certificate)", hint: "name its CA with --ca")
    }
    return found.details.identity.serialNumber
  }
}
