/// Chooses a SASL mechanism. After version 0, SASL messages follow without request headers.
package struct KafkaSaslHandshakeRequest: KafkaRequest {
  package typealias Response = KafkaSaslHandshakeResponse

  package static let api: APIKey = .saslHandshake

  package var mechanism: String = ""

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&mechanism)
  }
}

package struct KafkaSaslHandshakeResponse: KafkaResponse {
  package var errorCode: KafkaErrorCode = .none
  package var mechanisms: [String] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&errorCode)
    field(&mechanisms)
  }
}
