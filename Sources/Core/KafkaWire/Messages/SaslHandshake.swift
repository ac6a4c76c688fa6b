/// Chooses a SASL mechanism. After version 0, SASL messages follow without request headers.
package struct KafkaSaslHandshakeRequest: KafkaRequest {
  package typealias Response = KafkaSaslHandshakeResponse

  package static let api: APIKey = .saslHandshake

  package var mechanism: String

  package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
    mechanism = try reader.string()
  }
}

package struct KafkaSaslHandshakeResponse: KafkaResponse {
  package var errorCode: KafkaErrorCode
  package var mechanisms: [String]

  package init(errorCode: KafkaErrorCode = .none, mechanisms: [String] = []) {
    self.errorCode = errorCode
    self.mechanisms = mechanisms
  }

  package func encode(to writer: inout KafkaWriter, version: Int16) {
    writer.int16(errorCode.rawValue)
    writer.array(mechanisms, version: version)
  }
}
