package import Protobuf

/// google.rpc.Status: a status with typed details (Protos/status.proto).
package struct StatusDetails: TableDrivenMessage {
  package var code: Int32 = 0
  package var message = ""
  package var details: [AnyMessage] = []

  package init() {}

  package init(code: Int32, message: String, details: [AnyMessage] = []) {
    self.code = code
    self.message = message
    self.details = details
  }

  package static let descriptorName = "google.rpc.Status"
  package static let table: [TableField<Self>] = [
    .int32(1, "code", \.code),
    .string(2, "message", \.message),
    .messages(3, "details", \.details),
  ]
}

/// google.protobuf.Any: a serialized message, with the name of its type.
package struct AnyMessage: TableDrivenMessage {
  package var typeURL = ""
  package var value: [UInt8] = []

  package init() {}

  package init<Message: ProtobufMessage>(packing message: Message) {
    typeURL = "type.googleapis.com/" + Message.descriptorName
    value = message.serialized()
  }

  /// Whether `value` holds a `Message`, by the type name after the last slash of `typeURL`.
  package func isA<Message: ProtobufMessage>(_ type: Message.Type) -> Bool {
    typeURL.utf8.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false).last
      .map { Substring($0).isExactly(Message.descriptorName) } ?? false
  }

  package static let descriptorName = "google.protobuf.Any"
  package static let table: [TableField<Self>] = [
    .string(1, "type_url", \.typeURL),
    .bytes(2, "value", \.value),
  ]
}
