/// One message of a SASL exchange.
package struct KafkaSaslAuthenticateRequest: KafkaRequest {
  package typealias Response = KafkaSaslAuthenticateResponse

  package static let api: APIKey = .saslAuthenticate

  package var authBytes: [UInt8]

  package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
    authBytes = try reader.bytes()
  }
}

package struct KafkaSaslAuthenticateResponse: KafkaResponse {
  package var errorCode: KafkaErrorCode
  package var errorMessage: String?
  package var authBytes: [UInt8]
  package var sessionLifetimeMs: Int64

  package init(
    errorCode: KafkaErrorCode = .none, errorMessage: String? = nil, authBytes: [UInt8] = [],
    sessionLifetimeMs: Int64 = 0
  ) {
    self.errorCode = errorCode
    self.errorMessage = errorMessage
    self.authBytes = authBytes
    self.sessionLifetimeMs = sessionLifetimeMs
  }

  package func encode(to writer: inout KafkaWriter, version: Int16) {
    writer.int16(errorCode.rawValue)
    writer.nullableString(errorMessage)
    writer.bytes(authBytes)
    if version >= 1 { writer.int64(sessionLifetimeMs) }
  }
}
