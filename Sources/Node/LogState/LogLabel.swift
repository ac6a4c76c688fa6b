/// The id and the name of any log, however it is stored.
package struct LogLabel: Sendable {
  package static var `default`: LogLabel { LogLabel(nil) }

  package let id: UInt64
  package let name: String

  /// - Parameter named: nil for the default log.
  package init(_ named: NamedLog?) {
    id = named?.id ?? 0
    name = named?.name ?? "default"
  }
}

/// Look-ups that also find the default log. They return nil if the log does not exist.
extension LogTable {
  package func name(of id: UInt64) -> String? {
    id == LogLabel.default.id ? LogLabel.default.name : self[id: id]?.name
  }

  package func id(of name: String) -> UInt64? {
    name == LogLabel.default.name ? LogLabel.default.id : self[name]?.id
  }
}
