package import Protobuf

/// google.rpc.BadRequest: which fields of the request are wrong.
package struct BadRequest: TableDrivenMessage {
  package var fieldViolations: [FieldViolation] = []

  package init() {}

  package init(fieldViolations: [FieldViolation]) { self.fieldViolations = fieldViolations }

  package static let descriptorName = "google.rpc.BadRequest"
  package static let table: [TableField<Self>] = [
    .messages(1, "field_violations", \.fieldViolations)
  ]

  /// An invalid field of the request, and the reason.
  package struct FieldViolation: TableDrivenMessage {
    /// Path of the field, such as "records[3].key".
    package var field = ""
    package var description = ""

    package init() {}

    package init(field: String, description: String) {
      self.field = field
      self.description = description
    }

    package static let descriptorName = "google.rpc.BadRequest.FieldViolation"
    package static let table: [TableField<Self>] = [
      .string(1, "field", \.field),
      .string(2, "description", \.description),
    ]
  }
}
