/// What precedes the body of every request.
package struct RequestHeader: Equatable, Sendable {
  package var apiKey: Int16
  package var apiVersion: Int16
  package var correlationId: Int32
  package var clientId: String?

  /// Also reads the header of an unsupported request or version, but not up to its body.
  /// Sets the reader's encoding for the body.
  package init(from reader: inout KafkaReader) throws(KafkaWireError) {
    apiKey = try reader.int16()
    apiVersion = try reader.int16()
    correlationId = try reader.int32()
    clientId = try reader.nullableString()
    reader.isFlexible = isSupported && api?.isFlexible(apiVersion) == true
    try reader.skipTaggedFields()
  }

  package var api: APIKey? { APIKey(rawValue: apiKey) }

  package var isSupported: Bool { api?.versions.contains(apiVersion) ?? false }
  /// A version that only Kafka's brokers send. It is not advertised, but declined.
  package var isOfBroker: Bool { api == .addPartitionsToTxn && (4...5).contains(apiVersion) }
}
