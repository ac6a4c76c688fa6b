internal import Glibc
internal import Synchronization
internal import TLS

/// A client's certificate, key and CAs. They are loaded again for a new connection if their files have changed.
///
/// Open connections keep the old ones. A server closes a connection when its certificate expires or is no longer trusted.
final class CurrentTLS: Sendable {
  private struct Loaded {
    let version: [Int]?
    let context: TLSContext
  }

  private let files: ClientConfiguration.TLSFiles
  private let warnings: Warnings
  private let loaded: Mutex<Loaded>

  init(_ files: ClientConfiguration.TLSFiles, warnings: Warnings) throws(TLSError) {
    let first: Loaded = try Self.load(files)
    self.files = files
    self.warnings = warnings
    loaded = Mutex(first)
  }

  /// The newest usable context. In the middle of a renewal, a file may be missing or the key may not match.
  func context() -> TLSContext {
    let old: Loaded = loaded.withLock { $0 }
    guard let version = Self.version(of: files), version != old.version else { return old.context }
    do {
      let new: Loaded = try Self.load(files)
      loaded.withLock { $0 = new }
      return new.context
    } catch {
      warnings.once("the previous certificates stay in use: \(error)")
      return old.context
    }
  }

  private static func load(_ files: ClientConfiguration.TLSFiles) throws(TLSError) -> Loaded {
    // The version comes first, so that a change during the load is noticed next time.
    Loaded(
      version: version(of: files),
      context: try .client(ca: files.ca, certificate: files.certificate, key: files.key))
  }

  /// Changes if a file is written or replaced, also behind a symbolic link. Nil if one is missing, or is a pipe, which
  /// can be read only once.
  private static func version(of files: ClientConfiguration.TLSFiles) -> [Int]? {
    var version: [Int] = []
    for case let path? in [files.ca, files.certificate, files.key] {
      var status: stat = stat()
      guard stat(path, &status) == 0, status.st_mode & S_IFMT == S_IFREG else { return nil }
      let inode: Int = Int(truncatingIfNeeded: status.st_ino)
      version += [inode, status.st_size, status.st_ctim.tv_sec, status.st_ctim.tv_nsec]
    }
    return version
  }
}
