import KafkaWire
import LogOperations

/// Why one item of an administrative request has failed.
struct TopicError: Error {
  let code: KafkaErrorCode
  let message: String

  static let unknownID: TopicError = TopicError(.unknownTopicId, "no topic has this id")

  init(_ code: KafkaErrorCode, _ message: String) { (self.code, self.message) = (code, message) }

  init(_ error: OperationError) { self.init(KafkaErrorCode(error, of: .controller), error.message) }

  /// A client's text for a message, which has a maximum length.
  static func quoted(_ text: String) -> String {
    "\"\(String(decoding: text.utf8.prefix(128), as: UTF8.self))\""
  }
}

extension Result where Failure == TopicError {
  var code: KafkaErrorCode { if case .failure(let error) = self { error.code } else { .none } }
  var message: String? { if case .failure(let error) = self { error.message } else { nil } }
}
