package import Protobuf

/// A table-driven message of log.proto. It has the name of its type there, unless it declares another.
package protocol APIMessage: TableDrivenMessage {}

extension APIMessage {
  package static var descriptorName: String { "log.v1.\(Self.self)" }
}
