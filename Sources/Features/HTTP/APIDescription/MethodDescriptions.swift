import ProtobufJSON

/// The paths and schemas of OpenAPI for a package's unary methods, by the Connect protocol and protobuf's JSON mapping.
struct MethodDescriptions {
  let schema: ProtobufSchema

  var paths: Object {
    Object(
      uniqueKeysWithValues: schema.methods.filter(\.isUnary).map {
        ($0.path, ["post": operation($0)])
      })
  }

  var schemas: Object {
    var all: Object = [:]
    for message in schema.messages {
      let fields = Object(uniqueKeysWithValues: message.fields.map { ($0.jsonName, property($0)) })
      all[message.name] =
        ["type": "object", "additionalProperties": false, "properties": fields] as Object
    }
    for enumeration in schema.enumerations {
      let name: Object = ["type": "string", "enum": enumeration.values.map { $0.name }]
      let number: Object = [
        "type": "integer", "minimum": Int(Int32.min), "maximum": Int(Int32.max),
      ]
      all[enumeration.name] = ["anyOf": [name, number]]
    }
    return all
  }

  private func operation(_ method: ProtobufSchema.Method) -> Object {
    let names: [String] = method.path.split(separator: "/").map { String($0) }
    let success: Object = [
      "description": "The method's response.", "content": content(method.response),
    ]
    let failure: Object = reference("responses/MethodError")
    return [
      "operationId": names[1], "tags": [names[0]],
      "parameters": [
        reference("parameters/connectVersion"), reference("parameters/connectTimeout"),
      ],
      "requestBody": ["required": true, "content": content(method.request)] as Object,
      "responses": ["200": success, "4XX": failure, "5XX": failure],
    ]
  }

  private func content(_ message: Int) -> Object {
    ["application/json": ["schema": value(.message(message))]]
  }

  /// In a request, null stands for a missing field.
  private func property(_ field: ProtobufSchema.Field) -> Object {
    var property: Object =
      switch field.shape {
      case .single: value(field.kind)
      case .repeated: ["type": ["array"], "items": value(field.kind)]
      case .map: ["type": ["object"], "additionalProperties": value(field.kind)]
      }
    if let types = property["type"] as? [String] {
      property["type"] = types + ["null"]
    } else {
      property = ["anyOf": [property, ["type": "null"]]]
    }
    return property
  }

  private func value(_ kind: ProtobufSchema.Kind) -> Object {
    switch kind {
    case .bool: ["type": ["boolean"]]
    case .string: ["type": ["string"]]
    case .bytes: ["type": ["string"], "contentEncoding": "base64", "pattern": Self.base64]
    case .integer(let integer):
      [
        "type": integer.bits == 64 ? ["string", "integer"] : ["integer", "string"],
        "minimum": Int64(integer.range.lowerBound), "maximum": UInt64(integer.range.upperBound),
        "pattern": #"^-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?$"#,
      ]
    case .enumeration(let type): reference("schemas/" + schema.enumerations[type].name)
    case .message(let type): reference("schemas/" + schema.messages[type].name)
    }
  }

  /// Either alphabet, with or without padding.
  private static let base64: String =
    "^([A-Za-z0-9+/_-]{4})*([A-Za-z0-9+/_-]{2}(==)?|[A-Za-z0-9+/_-]{3}=?)?$"

  private func reference(_ component: String) -> Object { ["$ref": "#/components/" + component] }
}
