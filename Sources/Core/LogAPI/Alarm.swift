package import Protobuf

/// A condition of a server that an operator should check.
package struct Alarm: APIMessage, Equatable {
  package var serverID = ""
  /// The name of an `AlarmKind`, or a kind of a newer server.
  package var kind = ""
  package var message = ""
  /// Time at which the condition started, in nanoseconds since 1970.
  package var sinceUnixNano: UInt64 = 0

  package init() {}

  package init(_ serverID: String, _ kind: String, _ message: String, since: UInt64) {
    self.serverID = serverID
    self.kind = kind
    self.message = message
    sinceUnixNano = since
  }

  package static let table: [TableField<Self>] = [
    .string(1, "server_id", \.serverID),
    .string(2, "kind", \.kind),
    .string(3, "message", \.message),
    .fixed64(4, "since_unix_nano", \.sinceUnixNano),
  ]
}
