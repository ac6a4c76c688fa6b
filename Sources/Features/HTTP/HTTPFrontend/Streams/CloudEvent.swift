import Foundation
import HTTP1
import LogAPI

/// A CloudEvent in binary mode: the body is its data, and each header `ce-NAME` one of its attributes.
///
/// The event becomes one record, as in CloudEvents' binding for Kafka (section 3.2): the attributes are headers `ce_NAME`, and
/// `content-type` says what the data is.
enum CloudEvent {
  static let prefix: String = "ce-"

  /// The headers of the record; nil if the request is no such event.
  static func headers(of request: HTTPRequest) -> [LogAPI.Header]? {
    var headers: [LogAPI.Header] = []
    for (name, value) in request.headers where name.hasPrefix(prefix) {
      // The binding for HTTP, section 3.1.3.2: a value may be a quoted string, and is percent-encoded.
      var text: String = value.trimmingCharacters(in: .whitespaces)
      if text.count >= 2, text.hasPrefix("\""), text.hasSuffix("\"") { text = unquoted(text) }
      // Some senders do not encode, so a percent sign that begins no escape stands for itself.
      let decoded: String = text.removingPercentEncoding ?? text
      headers.append(header("ce_" + name.dropFirst(prefix.count), decoded))
    }
    guard !headers.isEmpty else { return nil }
    return headers
      + [request.firstValue("content-type").map { header("content-type", $0) }].compactMap(\.self)
  }

  private static func header(_ name: String, _ text: String) -> LogAPI.Header {
    var header = LogAPI.Header()
    header.name = name
    header.value = Array(text.utf8)
    return header
  }

  private static func unquoted(_ text: String) -> String {
    var (result, isEscaped) = ("", false)
    for character in text.dropFirst().dropLast() {
      isEscaped = !isEscaped && character == "\\"
      if !isEscaped { result.append(character) }
    }
    return result
  }
}
