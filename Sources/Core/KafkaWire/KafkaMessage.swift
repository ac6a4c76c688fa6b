/// A request, or a part of one. Fields that `version` lacks get the specification's defaults.
package protocol KafkaDecodable: Equatable, Sendable {
  init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError)
}

/// A response, or a part of one. Fields that `version` lacks are left out.
package protocol KafkaEncodable: Equatable, Sendable {
  func encode(to writer: inout KafkaWriter, version: Int16)
}

/// The body of a request. Bytes after its last field are ignored.
package protocol KafkaRequest: KafkaDecodable {
  associatedtype Response: KafkaResponse
  static var api: APIKey { get }
}

/// The body of a response.
package protocol KafkaResponse: KafkaEncodable {}

extension KafkaResponse {
  /// The size, header and body, as chunks to send in order.
  package func frame(_ api: APIKey, correlationId: Int32, version: Int16) -> [[UInt8]] {
    var writer = KafkaWriter(isFlexible: api.isFlexible(version))
    writer.int32(correlationId)
    // A client reads the header of ApiVersions before it knows which versions the server has.
    if api != .apiVersions { writer.noTaggedFields() }
    encode(to: &writer, version: version)
    return writer.finish()
  }
}

extension Int32: KafkaDecodable, KafkaEncodable {
  package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
    self = try reader.int32()
  }

  package func encode(to writer: inout KafkaWriter, version: Int16) { writer.int32(self) }
}

extension Int64: KafkaEncodable {
  package func encode(to writer: inout KafkaWriter, version: Int16) { writer.int64(self) }
}

extension String: KafkaDecodable, KafkaEncodable {
  package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
    self = try reader.string()
  }

  package func encode(to writer: inout KafkaWriter, version: Int16) { writer.string(self) }
}
