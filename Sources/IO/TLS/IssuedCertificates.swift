internal import COpenSSL
internal import Glibc

/// A CA's copies of the certificates that it has signed. A replaced certificate stays valid; with its copy, it can be revoked.
package struct IssuedCertificates {
  /// Has a file NAME-SERIAL.pem for each certificate.
  package let folder: String
  private let authority: String

  /// - Parameter authority: the path of the CA's certificate.
  package init(of authority: String) {
    self.authority = authority
    folder = (authority.lastIndex(of: "/").map { String(authority[...$0]) } ?? "") + "issued"
  }

  /// Whether copies have been kept since the CA was created. The first is then that of its own certificate.
  package var isComplete: Bool {
    (try? CertificateFile(authority)).map { access(path(of: $0, "ca"), F_OK) == 0 } ?? false
  }

  /// A copy of the last revocation list, whose entries the next one needs even if its file is lost or outdated.
  package var revocations: String { folder + "/revoked.crl" }

  /// Copies the certificate in `file`. Returns the path of the copy.
  @discardableResult
  package func record(_ file: CertificateFile, as name: String) throws(TLSError) -> String {
    let target: String = path(of: file, name)
    mkdir(folder, 0o700)
    let output: OpaquePointer? = BIO_new_file(target + ".new", "w")
    let isWritten: Bool =
      output != nil && PEM_write_bio_X509(output, file.certificate) == 1
      && BIO_ctrl(output, BIO_CTRL_FLUSH, 0, nil) == 1
    defer {
      BIO_free_all(output)
      ERR_clear_error()
    }
    guard isWritten, rename(target + ".new", target) == 0 else { throw failure("written") }
    return target
  }

  /// The copies that were recorded with `name`, or all if that is nil. Some may be of an earlier CA in the same folder.
  package func all(named name: String?) throws(TLSError) -> [CertificateFile] {
    guard let listing = opendir(folder) else {
      if errno == ENOENT { return [] }
      throw failure("read")
    }
    defer { closedir(listing) }
    var files: [CertificateFile] = []
    while let entry = readdir(listing) {
      let bytes: [UInt8] = withUnsafeBytes(of: &entry.pointee.d_name) {
        Array($0.prefix { $0 != 0 })
      }
      guard bytes.suffix(4).elementsEqual(".pem".utf8),
        let dash = bytes.lastIndex(of: UInt8(ascii: "-")),
        name?.utf8.elementsEqual(bytes[..<dash]) ?? true
      else { continue }
      files.append(try CertificateFile("\(folder)/\(String(decoding: bytes, as: UTF8.self))"))
    }
    return files.sorted { $0.path < $1.path }
  }

  private func path(of file: CertificateFile, _ name: String) -> String {
    "\(folder)/\(name)-\(X509Text.serialNumber(file.certificate)).pem"
  }

  private func failure(_ verb: String) -> TLSError {
    .file(
      path: folder, problem: "cannot be \(verb) (\(String(cString: strerror(errno))))",
      remedy: "the CA needs this folder to revoke certificates by name")
  }
}
