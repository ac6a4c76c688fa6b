/// One message of a SASL exchange.
package struct KafkaSaslAuthenticateRequest: KafkaRequest {
  package typealias Response = KafkaSaslAuthenticateResponse

  package static let api: APIKey = .saslAuthenticate

  package var authBytes: [UInt8] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&authBytes)
  }
}

package struct KafkaSaslAuthenticateResponse: KafkaResponse {
  package var errorCode: KafkaErrorCode = .none
  package var errorMessage: String?
  package var authBytes: [UInt8] = []
  package var sessionLifetimeMs: Int64 = 0

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&errorCode)
    field(&errorMessage)
    field(&authBytes)
    field(&sessionLifetimeMs, 1...)
  }
}
