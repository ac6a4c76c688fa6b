package import Protobuf

extension TableField {
  package static func role(
    _ number: UInt32, _ name: String, _ property: Property<ServerRole>
  ) -> Self {
    enumeration(number, name, of: "log.v1.ServerRole", property)
  }

  package static func toggle(
    _ number: UInt32, _ name: String, _ property: Property<Toggle>
  ) -> Self {
    enumeration(number, name, of: "log.v1.Toggle", property)
  }
}
