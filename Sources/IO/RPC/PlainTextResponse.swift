/// Error response for a client that sends plain HTTP to a TLS port, in the HTTP version of the client. Without it, the
/// client would only report a broken connection, or take the TLS alert for an oversized HTTP/2 frame.
struct PlainTextResponse {
  /// Maximum number of bytes to read while waiting for the client's first request.
  private static let maxBytes = 16 << 10
  private static let sentence =
    "This port speaks gRPC over HTTP/2 and TLS, and asks for a client certificate. Use TLS: https:// with"
    + " a CA, a certificate and a key; secure_channel in place of insecure_channel."
  private static let methods = [
    "GET ", "HEAD ", "POST ", "PUT ", "DELETE ", "OPTIONS ", "PATCH ", "CONNECT ", "TRACE ",
  ]
  private static let prefaceBytes = 24

  /// The client's protocol, for the log.
  let what: String
  private let isHTTP2: Bool
  private var received: [UInt8] = []

  /// Returns nil if the client's first bytes, `start`, are not plain HTTP.
  init?(to start: UnsafeRawBufferPointer) {
    guard let first = start.first, (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains(first) else {
      return nil
    }
    let text = String(decoding: start.prefix(16), as: UTF8.self)
    isHTTP2 = text.hasPrefix("PRI ")
    guard isHTTP2 || Self.methods.contains(where: text.hasPrefix) else { return nil }
    what = isHTTP2 ? "plain HTTP/2" : "plain HTTP/1"
  }

  /// Bytes to send at once: the whole HTTP/1 response, or the SETTINGS for which an HTTP/2 client waits.
  var opening: [UInt8] { isHTTP2 ? Self.frame(4, stream: 0, []) : Self.http1 }

  /// Handles input from the client. Returns the bytes to send after `opening` (none for HTTP/1), or nil while an HTTP/2
  /// client's first request is incomplete.
  mutating func receive(_ bytes: UnsafeRawBufferPointer) -> [UInt8]? {
    guard isHTTP2 else { return [] }
    received += bytes.prefix(Self.maxBytes)
    guard let stream = requestedStream() else {
      return received.count < Self.maxBytes ? nil : Self.goAway(last: 0)
    }
    return Self.frame(1, flags: 5, stream: stream, Self.refusal) + Self.goAway(last: stream)
  }

  /// Identifier of the first stream that the client has opened; nil if none yet.
  private func requestedStream() -> UInt32? {
    var offset = Self.prefaceBytes
    while offset + 9 <= received.count {
      let head = received[offset..<offset + 9]
      let length = head.prefix(3).reduce(0) { $0 << 8 | Int($1) }
      let stream = head.suffix(4).reduce(UInt32(0)) { $0 << 8 | UInt32($1) } & 0x7FFF_FFFF
      if received[offset + 3] == 1 { return stream }
      offset += 9 + length
    }
    return nil
  }

  private static var http1: [UInt8] {
    let body = sentence + "\n"
    return Array(
      ("HTTP/1.1 400 Bad Request\r\ncontent-type: text/plain; charset=utf-8\r\n"
        + "date: \(HTTPDate.now)\r\n"
        + "content-length: \(body.utf8.count)\r\nconnection: close\r\n\r\n" + body).utf8)
  }

  /// The response to the client's HTTP/2 request: headers with a gRPC status, not compressed (RFC 7541 section 6.2.2).
  private static var refusal: [UInt8] {
    [0x88] + literal("content-type", "application/grpc") + literal("grpc-status", "14")
      + literal("grpc-message", sentence)
  }

  private static func literal(_ name: String, _ value: String) -> [UInt8] {
    [0] + string(name) + string(value)
  }

  private static func string(_ text: String) -> [UInt8] {
    let bytes = Array(text.utf8)
    guard bytes.count >= 127 else { return [UInt8(bytes.count)] + bytes }
    // Integer encoding (RFC 7541 section 5.1), for lengths below 127 + 2^14.
    let rest = bytes.count - 127
    let length: [UInt8] = rest < 128 ? [UInt8(rest)] : [UInt8(rest & 127) | 128, UInt8(rest >> 7)]
    return [127] + length + bytes
  }

  /// A GOAWAY frame with INADEQUATE_SECURITY (RFC 9113 section 7), and `sentence` as debug data.
  private static func goAway(last: UInt32) -> [UInt8] {
    frame(7, stream: 0, bigEndian(last) + bigEndian(0xC) + Array(sentence.utf8))
  }

  private static func frame(
    _ type: UInt8, flags: UInt8 = 0, stream: UInt32, _ payload: [UInt8]
  ) -> [UInt8] {
    bigEndian(UInt32(payload.count)).dropFirst() + [type, flags] + bigEndian(stream) + payload
  }

  private static func bigEndian(_ number: UInt32) -> [UInt8] {
    withUnsafeBytes(of: number.bigEndian) { Array($0) }
  }
}
