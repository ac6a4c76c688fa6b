/// The messages, enums and methods of one protobuf package.
package struct ProtobufSchema: Sendable {
  package struct Method: Sendable {
    /// `/package.Service/Method`.
    package let path: String
    /// Positions in `messages`.
    package let request: Int
    package let response: Int
    package let isUnary: Bool
  }

  package struct Message: Sendable {
    /// The full name, such as "log.v1.Record".
    package let name: String
    package let fields: [Field]
  }

  package struct Field: Sendable {
    package let jsonName: String
    package let kind: Kind
    package let shape: Shape
    let name: String
    let number: UInt32
    /// The position of its oneof in the message. A member of one is present even with its default value.
    let oneof: UInt64?
  }

  package enum Shape: Sendable {
    case single
    case repeated
    /// The keys are strings, and the field's kind is that of the values.
    case map
  }

  package enum Kind: Sendable {
    case bool
    case string
    case bytes
    case integer(IntegerKind)
    /// With a position in `enumerations`.
    case enumeration(Int)
    /// With a position in `messages`.
    case message(Int)
  }

  package struct Enumeration: Sendable {
    package let name: String
    package let values: [(name: String, number: Int32)]
  }

  /// How deep messages may be nested, in both directions of the mapping.
  static let maxDepth: Int = 16

  package let messages: [Message]
  package let enumerations: [Enumeration]
  package let methods: [Method]
}
