package import Protobuf

extension TableField {
  package static func role(
    _ number: UInt32, _ name: String, _ property: WritableKeyPath<Message, ServerRole>
  ) -> Self {
    enumeration(number, name, of: "log.v1.ServerRole", property.appending(path: \.rawValue))
  }

  package static func toggle(
    _ number: UInt32, _ name: String, _ property: WritableKeyPath<Message, Toggle>
  ) -> Self {
    enumeration(number, name, of: "log.v1.Toggle", property.appending(path: \.rawValue))
  }
}
