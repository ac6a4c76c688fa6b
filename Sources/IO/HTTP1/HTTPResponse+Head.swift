import NIOCore
import NIOHTTP1

extension HTTPResponse {
  /// The status line and the headers, in a buffer with room for the body.
  /// - Returns: nil if a header has a control character, with which it could end early (RFC 9110 section 5.5).
  func head(_ version: HTTPVersion, id: String?, date: String, length: Int?, closes: Bool)
    -> ByteBuffer?
  {
    var head: ByteBuffer = ByteBufferAllocator().buffer(capacity: 256 + body.count)
    func add(_ name: StaticString, _ value: String) {
      head.writeStaticString(name)
      head.writeString(value)
    }
    head.writeStaticString(version == .http1_0 ? "HTTP/1.0 " : "HTTP/1.1 ")
    head.writeString(status == 200 ? "200 OK" : "\(status) \(Self.title(of: status))")
    for (name, value) in headers {
      guard name.isFieldText, value.isFieldText else { return nil }
      add("\r\n", name)
      add(": ", value)
    }
    if let length { add("\r\ncontent-length: ", String(length)) }
    if !headers.contains(where: { $0.name == "cache-control" }) {
      head.writeStaticString("\r\ncache-control: no-store")
    }
    add("\r\ndate: ", date)
    head.writeStaticString("\r\nx-content-type-options: nosniff")
    if let id { add("\r\nx-request-id: ", id) }
    if !closes, version == .http1_0 { head.writeStaticString("\r\nconnection: keep-alive") }
    head.writeStaticString(closes ? "\r\nconnection: close\r\n\r\n" : "\r\n\r\n")
    return head
  }
}

extension String {
  fileprivate var isFieldText: Bool {
    var text: String = self
    return text.withUTF8 { $0.allSatisfy { $0 >= 0x20 && $0 != 0x7F || $0 == 0x09 } }
  }
}
