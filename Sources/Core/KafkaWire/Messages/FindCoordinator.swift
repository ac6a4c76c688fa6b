/// Asks which broker coordinates a group (key type 0) or a transactional id (1).
package struct KafkaFindCoordinatorRequest: KafkaRequest {
  package typealias Response = KafkaFindCoordinatorResponse

  package static let api: APIKey = .findCoordinator

  package var key: String
  package var keyType: Int8

  package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
    key = try reader.string()
    keyType = try version >= 1 ? reader.int8() : 0
  }
}

package struct KafkaFindCoordinatorResponse: KafkaResponse {
  package var throttleTimeMs: Int32
  package var errorCode: KafkaErrorCode
  package var errorMessage: String?
  package var nodeId: Int32
  package var host: String
  package var port: Int32

  package init(
    throttleTimeMs: Int32 = 0, errorCode: KafkaErrorCode = .none, errorMessage: String? = nil,
    nodeId: Int32 = -1, host: String = "", port: Int32 = -1
  ) {
    self.throttleTimeMs = throttleTimeMs
    self.errorCode = errorCode
    self.errorMessage = errorMessage
    self.nodeId = nodeId
    self.host = host
    self.port = port
  }

  package func encode(to writer: inout KafkaWriter, version: Int16) {
    if version >= 1 { writer.int32(throttleTimeMs) }
    writer.int16(errorCode.rawValue)
    if version >= 1 { writer.nullableString(errorMessage) }
    writer.int32(nodeId)
    writer.string(host)
    writer.int32(port)
  }
}
