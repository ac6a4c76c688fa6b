/// The id and the name of any log, however it is stored.
package struct LogLabel: Sendable {
  package static var `default`: LogLabel { LogLabel(nil) }

  package let id: UInt64
  package let name: String
  /// Then no prefix matches it, and no group reads it.
  package let belongsToQueue: Bool

  /// - Parameter named: nil for the default log.
  package init(_ named: NamedLog?) {
    id = named?.id ?? 0
    name = named?.name ?? "default"
    belongsToQueue = named?.belongsToQueue ?? false
  }

  init(id: UInt64, name: String, belongsToQueue: Bool) {
    (self.id, self.name, self.belongsToQueue) = (id, name, belongsToQueue)
  }
}

/// Look-ups that also find the default log. They return nil if the log does not exist.
extension LogTable {
  package func name(of id: UInt64) -> String? {
    id == LogLabel.default.id ? LogLabel.default.name : self[id: id]?.name
  }

  package func label(of id: UInt64) -> LogLabel? {
    id == LogLabel.default.id ? LogLabel.default : self[id: id].map(LogLabel.init)
  }

  /// The name for a message to people, in which a queue stands for its notes.
  package func shownName(of log: NamedLog) -> String {
    log.isNotes ? self[id: log.id - 1]?.name ?? log.name : log.name
  }

  package func id(of name: String) -> UInt64? {
    name == LogLabel.default.name ? LogLabel.default.id : self[name]?.id
  }
}
