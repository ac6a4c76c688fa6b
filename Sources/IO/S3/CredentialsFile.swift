internal import Foundation
internal import Synchronization

/// The file with the access key. It is read for each request, which costs far less than the request.
final class CredentialsFile: Sendable {
  private static let maxBytes: Int = 64 << 10

  private let path: String
  private let valid: Mutex<(bytes: [UInt8], credentials: S3Credentials)>

  init(_ path: String) throws(S3SettingError) {
    let bytes: [UInt8] = try Self.contents(of: path)
    let credentials: S3Credentials = try S3Credentials(bytes)
    self.path = path
    valid = Mutex((bytes: bytes, credentials: credentials))
  }

  /// The file's key. While the file is missing or invalid, this is its last valid key, and `fault` says why.
  func current() -> (credentials: S3Credentials, fault: String?) {
    let known: (bytes: [UInt8], credentials: S3Credentials) = valid.withLock { $0 }
    do throws(S3SettingError) {
      let bytes: [UInt8] = try Self.contents(of: path)
      if bytes == known.bytes { return (known.credentials, nil) }
      let credentials: S3Credentials = try S3Credentials(bytes)
      valid.withLock { $0 = (bytes, credentials) }
      return (credentials, nil)
    } catch {
      return (known.credentials, "\(path) \(error)")
    }
  }

  private static func contents(of path: String) throws(S3SettingError) -> [UInt8] {
    var bytes: [UInt8] = Array(unsafeUninitializedCapacity: maxBytes) { _, size in size = maxBytes }
    let file: Int32 = open(path, O_RDONLY | O_CLOEXEC)
    defer { if file >= 0 { close(file) } }
    let count: Int = file < 0 ? -1 : read(file, &bytes, maxBytes)
    let cause: Int32 = errno
    guard count >= 0 else {
      throw S3SettingError("cannot be read: \(String(cString: strerror(cause)))")
    }
    guard count < maxBytes else { throw S3SettingError("is not smaller than \(maxBytes) bytes") }
    return Array(bytes[..<count])
  }
}
