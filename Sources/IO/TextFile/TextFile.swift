internal import FoundationEssentials
internal import Glibc

/// Reads the text files that users write: configurations, policies, contexts, keys and passwords.
package enum TextFile {
  /// Why a file has no text. The description completes a sentence that begins with the file's name.
  package struct Unreadable: Error, CustomStringConvertible {
    package let description: String
  }

  /// The text of a regular file in UTF-8, or in the encoding that its byte order mark names.
  package static func read(_ path: String, maxBytes: Int = .max) throws(Unreadable) -> String {
    var status: stat = .init()
    guard stat(path, &status) == 0 else {
      throw Unreadable(description: "cannot be read: \(String(cString: strerror(errno)))")
    }
    guard status.st_mode & S_IFMT == S_IFREG else {
      throw Unreadable(description: "is not a regular file")
    }
    guard status.st_size <= maxBytes else {
      throw Unreadable(description: "has more than \(maxBytes) bytes")
    }
    var encoding: String.Encoding = .utf8
    do {
      return try String(contentsOfFile: path, usedEncoding: &encoding)
    } catch {
      guard let cause = (error as? CocoaError)?.underlying as? POSIXError else {
        throw Unreadable(description: "is not UTF-8 text")
      }
      throw Unreadable(
        description: "cannot be read: \(String(cString: strerror(cause.code.rawValue)))")
    }
  }
}
