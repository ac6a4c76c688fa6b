import ClientProgram
import Glibc
import TLS

/// The files of a CA whose key lies beside its certificate.
struct AuthorityFiles {
  let certificate: String

  init(_ certificate: String?) { self.certificate = certificate ?? "certs/ca.pem" }

  /// Empty, or ends in a slash.
  var folder: String { certificate.lastIndex(of: "/").map { String(certificate[...$0]) } ?? "" }
  var key: String { "\(stem)-key.pem" }
  var revocations: String { "\(stem).crl" }
  var issued: IssuedCertificates { IssuedCertificates(of: certificate) }
  private var stem: Substring { certificate.dropLast(certificate.hasSuffix(".pem") ? 4 : 0) }

  func read() throws(ProgramFailure) -> CertificateMaker.Pair {
    guard try CertificateText.read(certificate).details.isAuthority else {
      throw ProgramFailure.badCertificateFile(
        "\(certificate) is not a CA certificate",
        hint: "name the CA certificate with --ca")
    }
    guard access(key, F_OK) == 0 else {
      throw ProgramFailure.io(
        "the CA's key \(key) does not exist",
        hint:
          "use --ca with the certificate that has the key beside it; `distlogd init --servers` writes both to the folder ca"
      )
    }
    return CertificateMaker.Pair(
      certificate: try CertCreateCommand.read(certificate), key: try CertCreateCommand.read(key))
  }
}
