/// Why JSON, a serialized message or a descriptor cannot be mapped.
package struct MappingError: Error, CustomStringConvertible {
  /// Leads to the wrong value, as in `records[2].key`; empty for the whole message.
  private var path: String = ""
  /// A sentence without its subject.
  private let problem: String

  init(_ problem: String) { self.problem = problem }

  package var description: String { "\(path.isEmpty ? "the message" : path) \(problem)" }

  /// The same error, seen from the enclosing value.
  /// - Parameter step: a field's name, or a position or key in brackets.
  func inside(_ step: String) -> MappingError {
    var outer = self
    outer.path = step + (path.isEmpty || path.utf8.first == UInt8(ascii: "[") ? "" : ".") + path
    return outer
  }
}
