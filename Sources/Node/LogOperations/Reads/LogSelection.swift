import LogAPI
import LogState

/// The logs that a consumer of several logs asks for: names, and prefixes that end in a star.
package struct LogSelection: Sendable {
  /// Maximum number of names and prefixes.
  private static let limit = 100

  package private(set) var names: Set<String> = []
  private(set) var prefixes: [String] = []

  package init(_ patterns: [String]) throws(OperationError) {
    guard patterns.count <= Self.limit else {
      throw .invalid("logs", "more than \(Self.limit) names: use a prefix such as orders-*")
    }
    for pattern in patterns {
      if pattern.utf8.last == UInt8(ascii: "*"),
        case let prefix = String(Substring(pattern.utf8.dropLast())),
        LogName.isLogPrefix(prefix)
      {
        prefixes.append(prefix)
      } else if LogName.isLog(pattern) {
        names.insert(pattern)
      } else {
        throw .invalid("logs", "a log name has \(LogName.rule); a prefix ends in *")
      }
    }
  }

  /// Whether it has the full name of a log that can be deleted and created again.
  var hasExactName: Bool { names.contains { !LogName.isPermanent($0) } }

  /// The ids of the logs that it has by their full names.
  func ids(in logs: LogTable) -> [UInt64] { names.compactMap { logs[$0]?.id } }

  /// Whether its logs can get no further records.
  func areAllClosed(in logs: LogTable) -> Bool {
    prefixes.isEmpty && names.allSatisfy { logs[$0]?.isClosed == true }
  }

  func contains(_ name: String) -> Bool {
    prefixes.contains { name.hasPrefix($0) } || names.contains(name)
  }
}
