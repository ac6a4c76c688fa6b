import Foundation
import TLS

/// A folder of text files that only its owner may enter.
struct PrivateFolder {
  let path: String

  func file(_ name: String) -> String { path.hasSuffix("/") ? path + name : "\(path)/\(name)" }
  func folder(_ name: String) -> PrivateFolder { PrivateFolder(path: file(name)) }
  func has(_ name: String) -> Bool { access(file(name), F_OK) == 0 }
  func names() throws -> [String] { try FileManager.default.contentsOfDirectory(atPath: path) }

  func create() throws {
    do {
      try FileManager.default.createDirectory(
        atPath: path, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
    } catch {
      throw DevFolderError(description: "\(path) cannot be created: \(error.localizedDescription)")
    }
  }

  func read(_ name: String) throws -> String {
    do {
      return try String(contentsOfFile: file(name), encoding: .utf8)
    } catch {
      throw DevFolderError(
        description: "\(file(name)) cannot be read: \(error.localizedDescription)")
    }
  }

  func write(_ text: String, to name: String) throws {
    try DevFolder.replace(file(name), with: text, mode: 0o644)
  }

  /// Writes `name`.pem and `name`-key.pem.
  func write(_ pair: CertificateMaker.Pair, as name: String) throws {
    try DevFolder.replace(file("\(name)-key.pem"), with: pair.key, mode: 0o600)
    try write(pair.certificate, to: "\(name).pem")
  }
}
