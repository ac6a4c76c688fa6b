package import Protobuf

/// A problem of a server that needs an operator's attention.
package struct ServerAlarm: TableDrivenMessage, Equatable {
  /// The name of an `AlarmKind`, or a kind of a newer server.
  package var kind = ""
  package var message = ""
  /// Start of the problem, in nanoseconds since 1970.
  package var sinceUnixNano: UInt64 = 0

  package init() {}

  package init(_ kind: String, _ message: String, since: UInt64 = 0) {
    self.kind = kind
    self.message = message
    sinceUnixNano = since
  }

  package init(_ kind: AlarmKind, _ message: String) { self.init(kind.name, message) }

  /// Whether both alarms report the same problem. Ignores numbers in the message, which may change constantly.
  package func isSame(as other: ServerAlarm) -> Bool {
    func words(_ text: String) -> [Substring] {
      text.split(separator: " ").filter { UInt64($0) == nil }
    }
    return kind == other.kind
      && (message == other.message || words(message) == words(other.message))
  }

  /// Whether this alarm takes the place of `earlier`: it has the same kind, or is DISK_FULL after DISK_LOW.
  package func replaces(_ earlier: ServerAlarm) -> Bool {
    kind == earlier.kind || kind == .diskFull && earlier.kind == .diskLow
  }

  package static let descriptorName = "raft.v1.ServerAlarm"
  package static let table: [TableField<Self>] = [
    .string(1, "kind", \.kind),
    .string(2, "message", \.message),
    .fixed64(3, "since_unix_nano", \.sinceUnixNano),
  ]
}
