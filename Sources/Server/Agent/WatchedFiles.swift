import Foundation
import Settings

/// The versions of all files that can be reloaded. If two of these values differ, a file has changed.
struct WatchedFiles: Sendable {
  let tls: [[Int]]
  let rules: [Int]
  let tokenKeys: [Int]

  init(_ configuration: AgentConfiguration) {
    tls = [
      configuration.certificate, configuration.key, configuration.authority,
      configuration.revocations, configuration.collectorAuthority,
      configuration.external?.certificate, configuration.external?.key,
    ].compactMap(\.self).map(Self.state)
    rules = Self.state(of: configuration.policy)
    tokenKeys = configuration.tokenKeys.map(Self.state) ?? []
  }

  /// Returns numbers that differ for each version of a file. Empty if the file does not exist.
  static func state(of path: String) -> [Int] {
    var status = stat()
    guard stat(path, &status) == 0 else { return [] }
    // The time of the last change, because users can set the modification time to any value.
    let changed = status.st_ctim
    return [
      Int(bitPattern: status.st_dev), Int(bitPattern: status.st_ino), status.st_size,
      changed.tv_sec, changed.tv_nsec,
    ]
  }
}
